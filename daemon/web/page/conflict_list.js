// The list of conflicts in all volumes. It keeps its filter, its selection and its place while one of them is open.
import {conflictCue} from './conflicts.js';
import {empty, h, openDialog, withCode} from './dom.js';
import {act, ask} from './server.js';
import {ago, count, pathLabel, pathText, topOf} from './words.js';

const PAGE_ROWS = 200;
const STAMPS_OF_A_CALL = 800;  // the server takes 32 KiB of headers
const DISCARDS = 'The other versions go to the history, unless that is turned off.';

const hostsCue = ({status}) => status.hosts.map(host => `${host.state}${host.keeps_for_this > 0}`).join();
const folded = text => text.normalize('NFKC').toLowerCase();
const rowsOnPage = () => [...document.querySelectorAll('#conflict-list li')];

function queriesFor(conflicts, choice) {
  return [...new Set(conflicts.map(one => topOf(one.path)))].flatMap(path => {
    const stamps = conflicts.filter(one => topOf(one.path) === path).map(one => one.stamp);
    const queries = [];
    while (stamps.length > 0) queries.push({path, stamp: stamps.splice(0, STAMPS_OF_A_CALL).join(), ...choice});
    return queries;
  });
}

/** `conflicts` are those of the selection to which the choice applies. */
function bulkButton(label, conflicts, choice, words) {
  const amount = count(conflicts.length, 'conflict');
  const settle = () => act('settle', queriesFor(conflicts, choice), `Settled ${amount}`);
  const onclick = () => openDialog(label, h('p', words), h('button.primary', {onclick: settle}, `Settle ${amount}`));
  return h('button', {onclick, disabled: conflicts.length === 0}, label);
}

function bulkButtons(chosen) {
  const files = chosen.filter(one => one.kind === 'file');
  return [
    bulkButton('Keep all changes', files, {merge: 'yes'}, 'Texts are merged. If changes overlap, the conflict stays.'),
    bulkButton('Keep both', files, {both: 'yes'}, 'Each sibling becomes a file, with its host in its name.'),
    bulkButton('Keep the newest', chosen, {newest: 'yes'}, DISCARDS),
    [...new Set(chosen.flatMap(one => one.writers))].sort().map(host => bulkButton(`Keep those of ${host}`,
      chosen.filter(one => one.writers.includes(host)), {host: encodeURIComponent(host)}, DISCARDS)),
  ];
}

export class ConflictList {
  constructor(page) {
    // The selection has stamps, so a conflict that changes leaves it.
    Object.assign(this, {page, find: '', selected: new Set(), rows: PAGE_ROWS, place: []});
  }

  cue(overview) {
    return conflictCue(overview) + hostsCue(overview);
  }

  async load() {
    this.found = await ask('conflicts');
  }

  leave() {
    this.place = rowsOnPage().map(row => [row.dataset.key, row.getBoundingClientRect().top]).filter(row => row[1] >= 0);
  }

  /** Scrolls to the first row that was on the screen, and is still there. */
  comeBack() {
    const rows = new Map(rowsOnPage().map(row => [row.dataset.key, row]));
    const [key, top] = this.place.find(row => rows.has(row[0])) || [];
    if (key) window.scrollBy(0, rows.get(key).getBoundingClientRect().top - top);
  }

  /** Returns a handler that runs `change`, and draws. */
  changing(change) {
    return event => {
      change(event.target);
      this.page.draw();
    };
  }

  checkbox(conflicts, label) {
    const select = box => conflicts.forEach(one => this.selected[box.checked ? 'add' : 'delete'](one.stamp));
    const checked = conflicts.length > 0 && conflicts.every(one => this.selected.has(one.stamp));
    return h('input', {type: 'checkbox', 'aria-label': label, checked, onchange: this.changing(select)});
  }

  drawRow(one) {
    return h('li', {'data-key': one.path}, this.checkbox([one], `Select ${pathText(one.path)}`),
      h('a.grow', {href: `#conflicts/${one.path}`}, h('strong', pathLabel(one.path)),
        h('p.muted', one.summary || `Versions of ${one.hosts}`)),
      one.kind !== 'file' && h('span.pill.calm', one.kind), h('span.muted', ago(one.time)));
  }

  drawList() {
    const words = folded(this.find).split(' ');
    const fitting = this.found.list.filter(one =>
      words.every(word => folded(`${pathText(one.path)} ${one.hosts}`).includes(word)));
    const chosen = fitting.filter(one => this.selected.has(one.stamp));
    const label = 'Filter by path or host';
    return [
      h('div.tools',
        h('div.actions', h('input.grow', {type: 'search', placeholder: label, 'aria-label': label, value: this.find,
          oninput: this.changing(input => this.find = input.value)})),
        h('div.actions', h('label.grow', this.checkbox(fitting, 'Select all'),
          `${chosen.length.toLocaleString('en')} of ${count(fitting.length, 'conflict')} selected`),
        bulkButtons(chosen))),
      h('section.card', fitting.length === 0 ? empty('Nothing here', 'No conflict fits the filter.') :
        h('ul.rows', {id: 'conflict-list', 'data-keyed': true},
          fitting.slice(0, this.rows).map(one => this.drawRow(one)))),
      fitting.length > this.rows && h('button', {onclick: this.changing(() => this.rows += PAGE_ROWS)},
        `Show more (${(fitting.length - this.rows).toLocaleString('en')})`),
    ];
  }

  draw({volumes}) {
    const {found} = this;
    if (!found) return null;
    if (found.error) return empty('The conflicts cannot be listed', withCode(found.error));
    const elsewhere = volumes.filter(volume => !volume.top && volume.conflicts > 0);
    const searched = volumes.filter(volume => volume.top).map(volume => volume.top).join(', ');
    return [
      h('div.title', h('h1', 'Conflicts'),
        h('p.muted', 'If hosts change a file while they are apart, all versions stay until you choose.')),
      h('div', elsewhere.map(({name, conflicts}) => h('p.banner.warn',
        `Volume ${name} has ${count(conflicts, 'conflict')}. To see its files here, run `,
        h('code', `kinfs mount ${name} DIR`)))),
      found.count > 0 ? this.drawList() : elsewhere.length === 0 &&
        h('section.card', empty('No conflicts', `Nothing waits for a decision in ${searched}.`)),
      found.count > found.list.length && h('p.muted', `${found.count - found.list.length} more follow after these.`),
      found.may_be_more && h('p.muted', 'There may be more: hosts are out of reach, or changes are still arriving.'),
    ];
  }
}
