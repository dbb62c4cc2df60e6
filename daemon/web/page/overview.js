// The first view: verdict, hosts, volumes, copying, space, copies, backup and recent changes.
import {hostButtons, noticeBanner, pinsCard} from './controls.js';
import {card, empty, h, icon, withCode} from './dom.js';
import {backupCard, copiesCard} from './safety.js';
import {ask} from './server.js';
import {ago, count, date, pathLabel, pathText, size} from './words.js';

const MOST_ROWS_UNASKED = 20000;  // a count of so many takes about a second
const CHANGE_TONES = {created: 'good', removed: 'bad', changed: 'calm', moved: 'calm'};

/** The words are those of `kinfs status`; see daemon/cli/common/verdict.h. */
function verdict(overview) {
  const {verdict: {tone, headline, files, notes, problems}, conflicts} = overview;
  const waiting = conflicts ? conflicts.count : 0;
  return h('section.verdict', h(`span.seal.${tone}`, icon(tone === 'warn' ? 'alert' : 'check')),
    h('div.grow', h('h1', headline),
      files.map(file => h('p.muted', file)),
      notes.map(note => h('p.muted', withCode(note))),
      problems.map(({words, way_out: wayOut}) =>
        h('p', withCode(words), wayOut !== '' && h('span.muted', withCode(` · What to do: ${wayOut}`))))),
    h('div.actions', hostButtons(overview)),
    waiting > 0 && h('a.button.primary', {href: '#conflicts'}, `Settle ${count(waiting, 'conflict')}`));
}

function stateOf(host) {
  if (host.state === 'up') return host.full ? {tone: 'warn', word: 'disk full'} : {tone: 'good', word: 'up'};
  if (host.reached_by.length > 0) return {tone: 'warn', word: 'out of reach'};
  return host.roaming ? {tone: 'calm', word: 'away'} : {tone: 'bad', word: 'down'};
}

/** The status has this host's own connections, and those that the hosts in reach have reported. */
function linkBetween(one, other, self) {
  if (one.name === self || other.name === self) return one.state === 'up' && other.state === 'up' ? 'works' : 'broken';
  const reaches = (from, to) => (to.linked_with || to.reached_by).includes(from.name);
  return reaches(one, other) || reaches(other, one) ? 'works' : 'unknown';
}

function hostMap(hosts, self) {
  const first = hosts.findIndex(host => host.name === self);
  const radius = hosts.length > 1 ? 70 : 0;
  const dot = Math.min(17, 150 / hosts.length);
  const places = hosts.map((host, i) => {
    const angle = 2 * Math.PI * (i - first) / hosts.length;
    return {host, x: 1.25 * radius * Math.sin(angle), y: -radius * Math.cos(angle)};
  });
  const height = Math.max(...places.map(place => place.y)) + radius + 80;
  const label = name => name.length > 12 ? `${name.slice(0, 11)}…` : name;
  return h('svg.map', {viewBox: `-130 ${-radius - 40} 260 ${height}`, 'aria-hidden': true},
    places.map((a, i) => places.slice(i + 1).map(b =>
      h(`line.${linkBetween(a.host, b.host, self)}`, {x1: a.x, y1: a.y, x2: b.x, y2: b.y}))),
    places.map(({host, x, y}) => h(`g.${stateOf(host).tone}`, {transform: `translate(${x} ${y})`},
      h('title', host.name), h('circle', {r: dot}),
      h('path', {d: 'M-7-6H7v9H-7zM-4 7h8', transform: `scale(${dot / 17})`}),
      hosts.length <= 10 && h('text', {y: y < -1 ? -dot - 7 : dot + 16}, label(host.name)))));
}

function hostRow(host, self) {
  const {tone, word} = stateOf(host);
  const seen = host.last_seen ? `Last seen ${date(Date.parse(host.last_seen))}` : 'Not seen yet';
  return h('li', h('div.grow', h('strong', host.name),
    h('span.muted', host.name === self && ' · this host', host.roaming && ' · roaming'),
    h('p.muted', host.state === 'up' ? host.address.replace('tcp://', '') : seen),
    host.reached_by.length > 0 && h('p.muted', `Still reached by ${host.reached_by.join(', ')}`)),
  h(`span.pill.${tone}`, word));
}

function hostsCard({hosts, node}) {
  return card('Hosts', `as ${node.name} sees them`, h('div.beside',
    h('div', hostMap(hosts, node.name),
      h('p.legend', h('span.works', 'connected'), h('span.broken', 'no answer'), h('span.unknown', 'no report'))),
    h('ul.rows.grow', {id: 'hosts'}, hosts.map(host => hostRow(host, node.name)))));
}

function spaceCard({disk, space, node}, past) {
  const gauge = (title, amount, share, words, tone = '') => h('div.gauge',
    h('div.spread', h('strong', title), h('span', amount)),
    h(`progress.${tone}`, {value: share || 0, 'aria-label': title}), h('p.muted', words));
  return card('Space', `on ${node.name}`,
    gauge('Disk', `${size(disk.writable)} free of ${size(disk.total)}`, 1 - disk.writable / disk.total,
      `Large files take ${size(disk.block_bytes)}`, disk.full ? 'bad' : ''),
    past && !past.error && gauge('History', `${size(past.bytes)} of ${size(past.limit)}`, past.bytes / past.limit,
      past.days ? `${count(past.versions, 'version')}, kept for ${count(past.days, 'day')}` : 'Turned off'),
    space.kept.map(kept => h('p.muted', `${size(kept.bytes)} stay in use until ${kept.host} is back`)));
}

function volumesCard(volumes) {
  return card('Volumes', '', h('ul.rows', {id: 'volumes'}, volumes.map(({name, top, path, conflicts}) => h('li',
    icon('folder'),
    h('a.grow', {href: Boolean(top) && `#history/${path}`}, h('strong', name), h('p.muted', top || 'Not mounted here')),
    conflicts > 0 && h('a.pill.warn', {href: '#conflicts'}, count(conflicts, 'conflict'))))));
}

function sharesCard(shares) {
  const tones = {safe: 'good', unknown: 'plain'};
  return card('Shares', 'of this machine', h('ul.rows', {id: 'shares'}, shares.map(share => h('li',
    h('div.grow', h('strong', share.name), h('span.muted', share.is_shown && ' · its hosts are shown here'),
      h('p.muted', share.headline)),
    h(`span.pill.${tones[share.state] || 'warn'}`, share.state)))));
}

function changesCard({list, trouble}) {
  return card('Recent changes', 'by all hosts',
    h('div', trouble && h('p.banner.warn', `New changes are not shown: ${trouble}`)),
    list.length === 0 ? empty('No changes yet', 'Files show up here when they are saved.') :
      h('ul.rows', {id: 'changes'}, list.map(change => h('li',
        h(`span.pill.${CHANGE_TONES[change.event]}`, change.event),
        h('a.grow', {href: `#history/${change.path}`}, change.path ? pathLabel(change.path) : 'many files',
          change.from && h('span.muted', ` from ${pathText(change.from)}`)),
        h('span.muted', ago(change.time))))));
}

export class Overview {
  constructor(page) {
    this.page = page;
  }

  /** Once a minute, because the question makes the mount drop its cache of the history. */
  cue({status}) {
    return [new Date().getMinutes(), status.problems.map(problem => problem.kind)].join();
  }

  async load() {
    if (this.page.overview.status.disk.rows <= MOST_ROWS_UNASKED) this.count();
    this.past = await ask('history-size');
  }

  async count() {
    if (this.isCounting) return;
    this.isCounting = true;
    this.counted = {...await ask('copies'), time: Date.now()};
    this.isCounting = false;
    this.page.draw();
  }

  draw(overview, trouble) {
    const {status, volumes} = overview;
    const countNow = () => {
      this.count();
      this.page.draw();
    };
    return [trouble ? h('section.verdict', h('h1', 'Last known state')) : verdict(overview),
      status.notices.map(noticeBanner), h('div.board',
        h('div', status.instances && sharesCard(status.instances), hostsCard(status),
          volumes.length > 1 && volumesCard(volumes), changesCard(overview.changes), spaceCard(status, this.past)),
        h('div', this.page.copying.draw(), copiesCard(status, this.counted, !this.isCounting && countNow),
          backupCard(status), pinsCard(overview)))];
  }
}
