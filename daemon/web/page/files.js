// The view of files: where each one is, what was removed lately, and the snapshots.
import {choiceButtons, choiceOf, nameFilter} from './controls.js';
import {card, empty, h, icon, withCode} from './dom.js';
import {offerRestore} from './history.js';
import {ask} from './server.js';
import {snapshotsCard} from './snapshots.js';
import {ago, count, nameText, parentOf, pathLabel, size, topOf} from './words.js';

const PAGE_ROWS = 100;  // as in file_calls.cc

/** Returns the marks of a file or folder, each as [tone, word, explanation]. */
function marksOf({path, copies, is_local: isLocal}, isInLocal, overview) {
  const self = overview.status.node.name;
  if (isLocal || isInLocal) {
    const isLost = copies && copies.count === 0;
    return [isLost ? ['bad', 'lost', 'A part of it cannot be read'] : ['calm', 'local', `On ${self} alone`]];
  }
  const marks = [];
  const choice = choiceOf(overview, path);
  if (choice) marks.push([choice.word === 'pinned' ? 'good' : 'calm', choice.word, '']);
  if (!copies) return marks;
  const where = [...copies.hosts, ...copies.away.map(host => `${host} (away)`)].sort().join(', ');
  if (copies.at_risk) {
    marks.push(copies.count === 0 ? ['bad', 'no whole copy', 'No host in reach has all of it'] :
      ['warn', `only ${copies.count} ${copies.count === 1 ? 'copy' : 'copies'}`, `On ${where}`]);
  }
  const place = copies.hosts.includes(self) ? 'here' : copies.in_part.includes(self) ? 'here in part' : 'not here';
  return [...marks, [place === 'here' ? 'plain' : 'calm', place, where && `On ${where}`]];
}

function fileRow(entry, isInLocal, overview) {
  const {path, is_folder: isFolder, conflict} = entry;
  const isLocal = isInLocal || entry.is_local;
  return h('li', {'data-key': path}, icon(isFolder ? 'folder' : 'file'),
    h('div.grow', h('a', {href: `#${isFolder ? 'files' : 'history'}/${path}`}, nameText(path)),
      h('p.muted', !isFolder && entry.size >= 0 && `${size(entry.size)} · `, entry.time > 0 && ago(entry.time))),
    h('div.actions',
      conflict && h('a.pill.warn', {href: `#conflicts/${conflict.path}`}, conflict.is_sibling ? 'sibling' : 'conflict'),
      marksOf(entry, isInLocal, overview).map(([tone, word, title]) => h(`span.pill.${tone}`, {title}, word))),
    !isLocal && h('div.actions', choiceButtons(overview, path),
      h('a.button', {href: `#history/${path}`, 'aria-label': `Earlier versions of ${nameText(path)}`}, 'Versions')));
}

function removedCard(removed, folder) {
  const row = ({path, is_folder: isFolder, time}) => h('li', icon(isFolder ? 'folder' : 'file'),
    h('div.grow', h('a', {href: `#history/${path}`}, pathLabel(path)), h('p.muted', ago(time))),
    h('button', {onclick: () => offerRestore({path}, time), 'aria-label': `Restore ${nameText(path)}`}, 'Restore…'));
  return card('Removed lately', 'here and below', !removed ? h('p.muted', 'Loading…') :
    removed.error ? h('p.muted', withCode(removed.error)) :
      removed.entries.length === 0 ? h('p.muted', 'The history of this host knows of no removal.') :
        h('ul.rows', {id: 'removed'}, removed.entries.map(row), removed.has_more && h('li',
          h('p.muted', 'More names were removed. ', h('a', {href: `#history/${folder}`}, 'History'),
            ' lists all of them, folder by folder.'))));
}

export class FilesView {
  constructor(page, path) {
    Object.assign(this, {page, path, find: '', from: 0, turn: 0});
  }

  /** A large folder takes seconds to list, so only a change in it counts. Copies arrive without a change. */
  cue({changes, status, conflicts = {}}) {
    const isHere = path => path !== undefined && (path === '' || parentOf(path) === this.path);
    const last = changes.list.find(change => isHere(change.path) || isHere(change.from) || change.event === 'removed');
    if (last) this.changed = last.time + last.path;
    const {pinned_not_here: pinned, evicted_still_here: evicted, files_not_here: absent} = status.own_copy;
    const minute = new Date().getMinutes();
    return [this.changed, this.find, this.from, status.attention, pinned, evicted, absent, minute, conflicts.stamp]
      .join();
  }

  async load() {
    const {path, find, from} = this;
    const side = `${find}/${from}`;
    this.found = await ask('files', {path, from, find: encodeURIComponent(find)});
    const hasTurned = this.side !== undefined && this.side !== side;
    this.side = side;
    if (!hasTurned) this.loadSide();
  }

  /** The history may take long to read, so the list does not wait for it. */
  async loadSide() {
    this.turn++;
    if (this.isLoadingSide) return;
    this.isLoadingSide = true;
    for (let done = 0; done !== this.turn && this.page.view === this;) {
      done = this.turn;
      this.snapshots = await ask('snapshots', {path: this.path});
      this.page.draw();
      this.removed = await ask('removed', {path: this.path});
      this.page.draw();
    }
    this.isLoadingSide = false;
  }

  drawPager() {
    const {from, count: total} = this.found;
    const turn = (label, to, disabled) => h('button', {onclick: () => this.page.turn({from: to}), disabled}, label);
    return total > PAGE_ROWS && h('div.actions', {id: 'pager'},
      h('span.muted', [from + 1, Math.min(from + PAGE_ROWS, total)].map(n => n.toLocaleString('en')).join(' to ')),
      turn('Previous', from - PAGE_ROWS, from === 0), turn('Next', from + PAGE_ROWS, from + PAGE_ROWS >= total));
  }

  drawList(overview) {
    const {error, entries, is_local: isLocal, uncounted} = this.found;
    if (error) return empty('Nothing to show', withCode(error));
    if (entries.length === 0) return empty('Nothing here', this.find && 'No name fits the filter.');
    return [uncounted && h('p.banner.warn', `The copies are not counted: ${uncounted}`),
      h('ul.rows', {id: 'files', 'data-keyed': true}, entries.map(entry => fileRow(entry, isLocal, overview)))];
  }

  draw(overview) {
    const {found, path} = this;
    if (!found) return null;
    const volumes = overview.volumes.filter(volume => volume.top);
    const trail = path ? path.split('/').map((name, i, all) => all.slice(0, i + 1).join('/')) : [];
    return [
      h('div.title',
        h('h1', h('a', {href: '#files'}, 'Files'),
          trail.map(step => [h('span.slash', ' / '), h('a', {href: `#files/${step}`}, nameText(step))])),
        h('p.muted', !found.error && count(found.count, 'name'),
          found.is_local && `, in a local folder: on ${overview.status.node.name} alone, and without a history`)),
      h('div.actions', volumes.length > 1 && volumes.map(volume => h('a.button',
        {href: `#files/${volume.path}`, 'aria-current': volume.path === topOf(path)}, icon('folder'), volume.name))),
      h('div.board',
        h('div', h('div.actions', nameFilter(this), this.drawPager()),
          h('section.card.files', this.drawList(overview))),
        !found.is_local && h('div', snapshotsCard(this.snapshots, path), removedCard(this.removed, path))),
    ];
  }
}
