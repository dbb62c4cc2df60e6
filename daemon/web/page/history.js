// Browses folders and the versions of files, and restores them.
import {nameFilter, pinButton} from './controls.js';
import {empty, h, icon, notify, openDialog, show, withCode} from './dom.js';
import {act, address, ask} from './server.js';
import {ago, count, date, isPicture, nameText, pathLabel, size, topOf} from './words.js';

const MOST_TEXT_BYTES = 1 << 20;
const STATE_TONES = {
  current: 'good', removed: 'bad', discarded: 'warn', orphaned: 'warn', replaced: 'calm', moved: 'calm',
};

const NAMES = new Intl.Collator(undefined, {numeric: true});
const byName = (a, b) => b.is_folder - a.is_folder || NAMES.compare(nameText(a.path), nameText(b.path));
const linkTo = (path, at) => `#history/${path}${at ? `?${at}` : ''}`;
const queryFor = (path, at) => at ? {path, at: new Date(at).toISOString()} : {path};
const inputValue = ms => new Date(ms - new Date(ms).getTimezoneOffset() * 60000).toISOString().slice(0, 19);

async function contentOf(query, bytes) {
  if (isPicture(query.path)) return h('img', {src: address('file', query), alt: 'This version'});
  if (bytes > MOST_TEXT_BYTES) return h('p.muted', 'This version is too large to show here.');
  try {
    const response = await fetch(address('file', query));
    if (!response.ok) return h('p.muted', (await response.json()).error);
    const text = await response.text();
    return text.includes('\0') ? h('p.muted', 'This version is no text.') : h('pre', {tabindex: 0}, text);
  } catch {
    return h('p.muted', 'This version cannot be read now.');
  }
}

const PLAN_HEADINGS = {
  lacking: n => `${count(n, 'name')} cannot come back:`,
  rights: n => `Restoring changes the permissions of ${count(n, 'name')}:`,
  replaced: n => `Restoring replaces ${count(n, 'present file')}, which the history keeps:`,
  removed: n => `Restoring removes ${count(n, 'later name')}, which the history keeps:`,
  back: n => `Restoring brings back ${count(n, 'removed name')}:`,
  notes: () => 'Please note:',
};

function consequences(plan) {
  if (plan.only_as_copy) return h('p', 'This version had another name, so it can come back only as a copy.');
  const lists = Object.keys(PLAN_HEADINGS).filter(list => plan.counts[list] > 0);
  if (lists.length === 0) return h('p', 'Nothing in it has been changed or removed since.');
  return lists.map(list => [
    h(list === 'lacking' ? 'p.banner.warn' : 'p', PLAN_HEADINGS[list](plan.counts[list])),
    h('ul.rows', plan[list].map(line => h('li', h('span.grow', line.path ? pathLabel(line.path) : 'The top folder'),
      h('span.muted', line.words ? withCode(line.words) : line.time > 0 && `${date(line.time)} · ${size(line.size)}`))),
    plan.counts[list] > plan[list].length && h('li.muted', `${plan.counts[list] - plan[list].length} more`)),
  ]);
}

/** Shows a past file of this size, or without a size a folder, and what a restore would replace. */
export async function offerRestore(query, time, bytes) {
  const isFile = bytes !== undefined;
  const name = nameText(query.path) || 'All files';
  notify('busy', 'Reading the history…');
  const [preview, content] = await Promise.all([ask('preview', query), isFile && contentOf(query, bytes)]);
  if (preview.error) return notify('bad', 'That did not work', preview.error);
  show('notice');
  const restore = () => act('restore', {...query, stamp: preview.stamp}, 'Restored');
  openDialog([name, h('p.muted', `as of ${date(time)}`)], [content, consequences(preview)], [
    isFile && h('a.button', {href: address('file', query), download: name}, 'Download'),
    isFile && h('button', {onclick: () => act('copy', query, 'Restored')}, 'Restore as a copy'),
    preview.steps > 0 && h('button.primary', {onclick: restore}, 'Restore'),
  ]);
}

function versionRow(path, version) {
  const onclick = () => offerRestore({path, version: version.id}, version.time, version.size);
  const origin = `${version.is_unfinished ? 'Still being written' : 'Saved'} on ${version.host}`;
  return h('li',
    h('div.grow', h('strong', date(version.time)), h('p.muted', `${origin} · ${size(version.size)}`)),
    version.is_unfinished && h('span.pill.warn', 'unfinished'),
    h(`span.pill.${STATE_TONES[version.state]}`, version.state),
    h('button.even', {onclick}, version.state === 'current' ? 'View' : 'View or restore'));
}

function entryRow({path, is_folder: isFolder, is_removed: isRemoved, time, size: bytes}, at) {
  const onclick = () => offerRestore(queryFor(path, at), at || time, at && !isFolder ? bytes : undefined);
  return h('li', icon(isFolder ? 'folder' : 'file'),
    h('a.grow', {href: linkTo(path, isFolder && at)}, nameText(path)),
    isRemoved && h('span.pill.bad', 'removed'),
    (isRemoved || at > 0) &&
      h('button', {onclick, 'aria-label': `Restore ${nameText(path)}`}, 'Restore…'),
    h('span.muted.detail', !isFolder && size(bytes)), h('span.muted.detail', time > 0 && ago(time)));
}

export class HistoryView {
  /** `at` is in milliseconds since 1970; 0 is the present. */
  constructor(page, path, at) {
    Object.assign(this, {page, path, at, find: '', all: ''});
  }

  cue({changes, status}) {
    return [this.at || changes.serial, this.find, this.all, status.hosts.map(host => host.state)].join();
  }

  async load() {
    const {path, at, find, all} = this;
    this.found = {at, ...await ask('history', {...queryFor(path, at), find: encodeURIComponent(find), all})};
  }

  drawTools() {
    const {path, at} = this;
    const onchange = event => {
      this.at = Math.max(0, Date.parse(event.target.value) || 0);
      history.replaceState(history.state, '', linkTo(path, this.at));
      this.page.load();
    };
    const goBack = hours => () => location.assign(linkTo(path, hours && Date.now() - hours * 3600000));
    return h('div.actions',
      nameFilter(this),
      Object.entries({'Now': 0, 'An hour ago': 1, 'A day ago': 24}).map(([label, hours]) =>
        h('button', {onclick: goBack(hours)}, label)),
      h('label', 'As of ', h('input', {type: 'datetime-local', step: 1, value: at > 0 && inputValue(at), onchange})));
  }

  drawList() {
    const {error, versions, entries, at, interim, count: total} = this.found;
    if (error) return empty('Nothing to show', withCode(error));
    if (total === 0) return empty('Nothing here', this.find && 'No name fits the filter.');
    const rows = versions ? versions.map(version => versionRow(this.path, version)) :
      entries.sort(byName).map(entry => entryRow(entry, at));
    const onclick = () => {
      this.all = 'yes';
      this.page.load();
    };
    return h('ul.rows', rows, total > rows.length && h('li.muted', `${total - rows.length} more are not shown.`),
      interim > 0 && h('li', h('span.grow.muted', `${count(interim, 'interim version')} between these saves`),
        h('button', {onclick}, 'Show all')));
  }

  draw(overview) {
    const volumes = overview.volumes.filter(volume => volume.top);
    const {found, path} = this;
    if (!found) return null;
    const {at, unheard = []} = found;
    const trail = path ? path.split('/').map((name, i, all) => all.slice(0, i + 1).join('/')) : [];
    return [
      h('div.title',
        h('h1', h('a', {href: linkTo('', at)}, 'History'),
          trail.map(step => [h('span.slash', ' / '), h('a', {href: linkTo(step, at)}, nameText(step))])),
        h('p.muted', found.versions ? `${count(found.count, 'version')}, the newest first.` :
          'Open a file for its versions, or choose a time to see this folder as it was.')),
      h('div.actions', volumes.length > 1 && volumes.map(volume => h('a.button',
        {href: linkTo(volume.path, at), 'aria-current': volume.path === topOf(path)}, icon('folder'), volume.name)),
      !at && pinButton(overview, path)),
      !found.versions && this.drawTools(),
      at > 0 && !found.error && h('div.banner.calm.spread', `This is the folder as of ${date(at)}.`,
        h('button.primary', {onclick: () => offerRestore(queryFor(path, at), at)}, 'Restore this folder…')),
      h('section.card', this.drawList()),
      unheard.length > 0 &&
        h('p.banner.warn', `No answer from ${unheard.join(', ')}, so versions that are kept only there are left out.`),
    ];
  }
}
