// Keeps the page up to date, and opens the view that the address names, such as #history/PATH?TIME.
//
// A view has draw(overview), which returns its elements, and load(), which fetches its own data. load() runs again
// whenever the view's cue(overview) changes.
import {ConflictList} from './conflict_list.js';
import {ConflictView} from './conflicts.js';
import {Copying} from './copying.js';
import {h, show, withCode} from './dom.js';
import {FilesView} from './files.js';
import {HistoryView} from './history.js';
import {Overview} from './overview.js';
import {ask} from './server.js';

const POLL_MS = 2000;
const PATIENCE_MS = 10000;
const TABS = {overview: 'Overview', conflicts: 'Conflicts', history: 'History', files: 'Files'};

class Page {
  constructor() {
    this.copying = new Copying();
    this.conflictList = new ConflictList(this);
    this.overview = null;
    this.trouble = '';
  }

  open() {
    const [, tab, path, at] = /^#?(\w*)\/?([\w%./:-]*)\??(\d{0,13})/.exec(location.hash);
    this.tab = Object.keys(TABS).includes(tab) ? tab : 'overview';
    if (tab === 'history') this.view = new HistoryView(this, path, Number(at));
    else if (tab === 'conflicts') this.view = path ? new ConflictView(this, path) : this.conflictList;
    else if (tab === 'files') this.view = new FilesView(this, path);
    else this.view = new Overview(this);
    Object.assign(this.view, history.state);
    this.loading = {cue: null, isRunning: false};
    document.getElementById('dialog').close();
    show('view');
    this.draw();
    this.load();
  }

  async load() {
    const {view, loading, overview} = this;
    if (!overview || loading.isRunning || loading.cue === view.cue(overview)) return;
    Object.assign(loading, {cue: view.cue(overview), isRunning: true});
    await view.load();
    loading.isRunning = false;
    this.draw();
    this.load();
  }

  /** Changes the filter or the page of the view. The browser keeps these for Back, and gives them to the next view. */
  turn(change) {
    Object.assign(this.view, change);
    history.replaceState({...history.state, ...change}, '');
    this.load();
  }

  reload() {
    this.loading.cue = null;
    this.load();
  }

  async poll() {
    if (this.isPolling || document.hidden) return;
    this.isPolling = true;
    const timer = setTimeout(() => this.take({error: 'The mount does not answer; see `kinfs status`.'}), PATIENCE_MS);
    const answer = await ask('overview');
    clearTimeout(timer);
    this.isPolling = false;
    this.take(answer);
  }

  take(answer) {
    if (!answer.error) {
      this.overview = answer;
      this.copying.take(answer.status, Date.now() / 1000);
      if (this.trouble) this.reload();
      else this.load();
    }
    this.trouble = answer.error || '';
    this.draw();
  }

  draw() {
    const {overview, trouble} = this;
    const conflicts = overview && overview.conflicts ? overview.conflicts.count : 0;
    show('tabs', Object.entries(TABS).map(([tab, title], i) => h('a',
      {href: `#${tab}`, title: `Key ${i + 1}`, 'aria-current': tab === this.tab && 'page'},
      title, tab === 'conflicts' && conflicts > 0 && h('span.pill.warn', conflicts))));
    show('trouble', trouble && h('p.banner.bad', h('strong', 'This page is out of date. '), withCode(trouble)));
    document.body.classList.toggle('stale', Boolean(trouble));
    if (!overview) return;
    const host = overview.status.node.name;
    document.title = `${conflicts ? `(${conflicts}) ` : ''}${TABS[this.tab]} · kinfs on ${host}`;
    show('place', h('strong', host), ' ', overview.top);
    show('view', this.view.draw(overview, trouble) || h('p.empty.muted', 'Loading…'));
  }
}

const page = new Page();
history.scrollRestoration = 'manual';
window.addEventListener('hashchange', () => {
  if (page.view === page.conflictList) page.conflictList.leave();
  page.open();
  window.scrollTo(0, 0);
  if (page.view === page.conflictList) page.conflictList.comeBack();
  document.getElementById('view').focus({preventScroll: true});
});
window.addEventListener('acted', () => {
  page.reload();
  page.poll();
});
// The first click may put another button under the pointer, such as Pin after Evict. So does a key that is held down.
document.addEventListener('click', event => {
  if (event.detail > 1 && event.target.closest('button:not(#pager *)')) event.stopPropagation();
}, true);
document.addEventListener('keydown', event => {
  if (event.repeat && event.key === 'Enter' && !event.target.closest('textarea')) event.preventDefault();
});
document.addEventListener('visibilitychange', () => page.poll());
document.addEventListener('keydown', event => {
  if (event.ctrlKey || event.altKey || event.metaKey || event.target.closest('input, textarea, dialog')) return;
  if (event.key === 'Escape') show('notice');
  const tab = Object.keys(TABS)[event.key - 1];
  if (tab) location.hash = tab;
});
setInterval(() => page.poll(), POLL_MS);
page.open();
page.poll();
