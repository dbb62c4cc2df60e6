// The view that settles one conflict.
import {changedWords, fold, lineUp} from './comparison.js';
import {empty, h, withCode} from './dom.js';
import {OverlapEditor, textField} from './overlaps.js';
import {act, address, ask} from './server.js';
import {count, date, isPicture, lastName, nameText, pathLabel, pathText, size} from './words.js';

const MOST_ROWS = 2000;  // more would make the browser slow
const SIGNS = {new: '+', old: '−', gone: '−'};

// Unsaved merges, as {path, stamp, editor}. They outlive their view, and their conflict too.
const drafts = new Set();
window.addEventListener('beforeunload', event => {
  if ([...drafts].some(draft => draft.editor.hasWork)) event.preventDefault();
});

/** Without an index, each search reads the whole tree, so it runs only once a minute. */
export const conflictCue = ({conflicts}) => conflicts ? conflicts.stamp : new Date().getMinutes();

/** Lazy, so that a redraw does not fetch the picture again. */
const picture = (src, alt) => h('img', {loading: 'lazy', src, alt});

/** Says how many versions there are, since some may lie outside of the screen. */
function advice({kind, files, hosts, merged, overlaps, summary, is_git: isGit}) {
  if (isGit) return `${summary || `The work of ${hosts} differs`}. No choice drops a commit, a tag or a stash.`;
  const start = overlaps ? 'Merge the changes, or keep' : merged === undefined ? 'Keep' : 'Keep all changes, or';
  const choice = kind === 'file' ? `one of ${count(files[0].versions.length, 'version')}` : 'the versions of one host';
  return `${start} ${choice} (${hosts}). ` +
    'The others go to the history, unless that is turned off.';
}

/** The versions on the screen never change by themselves, so a click cannot hit one that has just arrived. */
export class ConflictView {
  constructor(page, path) {
    this.page = page;
    this.path = path;
    this.isFolded = true;
  }

  cue(overview) {
    return conflictCue(overview);
  }

  async load() {
    const latest = await ask('conflict', {path: this.path});
    if (!this.conflict || this.conflict.error) this.conflict = latest;
    this.isOutdated = latest.stamp !== this.conflict.stamp;
    const {path, conflict: {stamp, overlaps}} = this;
    this.draft = overlaps && (this.drafts.find(draft => draft.stamp === stamp) ||
      {path, stamp, editor: new OverlapEditor(overlaps)});
    if (this.draft) drafts.add(this.draft);
  }

  get drafts() {
    return [...drafts].filter(draft => draft.path === this.path);
  }

  leaveSettled() {
    this.drafts.forEach(draft => drafts.delete(draft));
    location.hash = 'conflicts';
  }

  async saveMerge() {
    const {conflict: {path, stamp}, draft: {editor, editor: {text, later}}} = this;
    // After Back, the work on the later step goes on unless this one has changed.
    if (later && later.from === text) return this.showEditor(later.editor);
    const words = ({overlaps}) => overlaps ? 'Not saved yet: another version overlaps' : 'Merged the versions';
    const answer = await act('merge', {path, stamp, step: editor.overlaps.step}, words, text);
    if (!answer) return null;
    if (!answer.overlaps) return this.leaveSettled();
    if (later) drafts.add({path: this.path, stamp: null, editor: later.editor});
    editor.later = {from: text, editor: new OverlapEditor(answer.overlaps, editor)};
    return this.showEditor(editor.later.editor);
  }

  showEditor(editor) {
    this.draft.editor = editor;
    this.page.draw();
    document.querySelector('.merge .actions button').focus();
  }

  drawEditor() {
    const {editor} = this.draft;
    return editor.draw({draw: () => this.page.draw(), save: this.isOutdated ? null : () => this.saveMerge(),
      back: () => this.showEditor(editor.earlier)});
  }

  /** The user's work on versions that have changed since. */
  drawEarlierTexts() {
    const discard = draft => () => {
      drafts.delete(draft);
      this.page.draw();
    };
    const earlier = this.drafts.filter(draft => draft !== this.draft && draft.editor.hasWork);
    return h('div.earlier', earlier.map(draft => h('section.card',
      h('div.head', h('h2', 'Your earlier result'), h('button', {onclick: discard(draft)}, 'Discard')),
      h('p.muted', 'It was not saved, since the versions have changed. Copy what you need.'),
      textField({'aria-label': 'Your earlier result', readonly: true}, draft.editor.latest.text))));
  }

  button(label, choice, success) {
    const {path, stamp, merged, overlaps, is_git: isGit} = this.conflict;
    const isAdvised = merged === undefined && !isGit ? !choice.both && !overlaps : choice.merge;
    const onclick = async event => {
      if (event.detail > 1) return;  // the rest of a double click that has opened this view
      if (await act('settle', {path, stamp, ...choice}, success)) this.leaveSettled();
    };
    return h(isAdvised ? 'button.primary' : 'button', {onclick, disabled: this.isOutdated}, label);
  }

  /** A column is {title, about, actions}, with a `diff` or else a `body`. */
  drawColumns(columns) {
    const texts = columns.filter(column => column.diff !== undefined);
    const all = texts.length > 0 ? lineUp(this.conflict.base, texts.map(column => column.diff)) : [];
    const wanted = this.isFolded ? fold(all) : all;
    const rows = wanted.slice(0, MOST_ROWS);
    const unfold = () => {
      this.isFolded = false;
      this.page.draw();
    };
    const line = ({kind, number, text, others}) => h(`div.line.${kind}`, h('i', number), h('i', SIGNS[kind]),
      h('span', others ? changedWords(text, others).map((part, i) => i % 2 ? h('mark', part) : part) : text));
    const lines = i => rows.map(row => Array.isArray(row) ? line(row[i]) :
      h('button.fold', {onclick: unfold, disabled: all.length > MOST_ROWS}, count(row, 'unchanged line')));
    return [
      wanted.length > MOST_ROWS && h('p.banner.warn',
        `Only the first ${count(MOST_ROWS, 'line')} are shown. Download the versions to see the rest.`),
      h('div.columns', {style: `--rows: ${Math.max(1, rows.length) + 1}`}, columns.map(column => h('section.column',
        h('div.top', h('div.grow', h('h2', column.title), h('p.muted', column.about)),
          h('div.actions', column.actions)),
        texts.includes(column) ? lines(texts.indexOf(column)) : h('div.body', column.body)))),
    ];
  }

  versionColumn({path, host, time, type, diff, note, size: bytes}) {
    const href = address('file', {path, stamp: this.conflict.stamp});
    const isFile = type === 'file';
    return {
      title: [host, ' ', h('span.muted', nameText(path))],
      about: `${date(time)} · ${isFile ? size(bytes) : type}`,
      diff,
      body: isFile && isPicture(path) ? picture(href, `The version of ${host}`) : h('p.muted', note),
      actions: [this.button('Keep this version', {keep: lastName(path)}, `Kept the version of ${host}`),
        isFile && h('a.button', {href, download: nameText(path)}, 'Download')],
    };
  }

  ancestorColumn() {
    const {ancestor: {path, version, time, size: bytes}, is_base_ancestor: isText, stamp} = this.conflict;
    const href = address('file', {path, version, stamp});
    return {
      title: 'Common ancestor',
      about: `${date(time)} · ${size(bytes)}`,
      diff: isText ? '' : undefined,
      body: isPicture(path) ? picture(href, 'The common ancestor') : h('p.muted', 'The file before these changes.'),
      actions: h('a.button', {href, download: nameText(path)}, 'Download'),
    };
  }

  drawFile() {
    const {files: [{versions}], merged, merge_note: note, shell_path: shellPath} = this.conflict;
    const columns = versions.map(version => this.versionColumn(version));
    if (this.conflict.ancestor) columns.unshift(this.ancestorColumn());
    return [
      this.draft && this.drawEditor(),
      merged !== undefined && this.drawColumns([{
        title: 'Merged', diff: merged, about: this.conflict.joins_additions ?
          'Lines were only added at the end, so you can keep them all. The oldest come first.' :
          'The changes do not overlap, so you can keep them all.',
        actions: this.button('Keep all changes', {merge: 'yes'}, 'Merged the versions'),
      }]),
      this.drawColumns(columns),
      versions.length > 1 && h('div.actions',
        this.button(versions.length > 2 ? 'Keep all as files' : 'Keep both', {both: 'yes'}, 'Kept each version'),
        h('span.muted', 'Each sibling becomes a file, with its host in its name.')),
      note && h('p.muted', `This file cannot be merged here: ${note}. In a terminal, run `,
        h('code', `kinfs merge ${shellPath}`)),
    ];
  }

  drawUnit() {
    const versions = this.conflict.files.flatMap(file => file.versions.map(one => ({...one, plain: file.path})));
    const merging = this.conflict.is_git && h('div.actions',
      this.button('Merge the repository', {merge: 'yes'}, 'Merged the repository'),
      h('span.muted', 'Commits are merged, and edits stay uncommitted. If changes overlap, you finish with git.'));
    return [merging, this.drawColumns([...new Set(versions.map(one => one.host))].sort().map(host => ({
      title: host,
      about: `The files of a ${this.conflict.kind} are kept together.`,
      actions: this.button('Keep these versions', {host: encodeURIComponent(host)}, `Kept the versions of ${host}`),
      body: h('ul.rows', versions.filter(one => one.host === host).map(one => h('li',
        h('a.grow', {href: address('file', {path: one.path}), download: nameText(one.path)}, pathLabel(one.plain)),
        h('span.muted', `${date(one.time)} · ${size(one.size)}`)))),
    })))];
  }

  draw() {
    const {conflict} = this;
    if (!conflict) return null;
    const back = h('a.muted', {href: '#conflicts'}, '← All conflicts');
    if (conflict.error) return [back, empty('Nothing to compare', withCode(conflict.error)), this.drawEarlierTexts()];
    return [
      h('div.title', back, h('h1', pathText(conflict.path)), h('p.muted', advice(conflict))),
      h('div', {role: 'alert'}, this.isOutdated ?
        h('div.banner.warn.spread', 'This conflict has changed since you opened it.',
          h('button', {onclick: () => this.page.open()}, 'Look again')) :
        conflict.obstacle && h('p.banner.warn', `This cannot be settled now: ${conflict.obstacle}`)),
      this.drawEarlierTexts(),
      conflict.kind === 'file' ? this.drawFile() : this.drawUnit(),
    ];
  }
}
