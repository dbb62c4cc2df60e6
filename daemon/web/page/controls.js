// The buttons that change this host. On a laptop, each user of the mount gets those for pins and pauses.
import {card, h, notify, openDialog, withCode} from './dom.js';
import {act, ask} from './server.js';
import {nameText, pathLabel, topOf} from './words.js';

async function invite() {
  const {error, message} = await ask('invite', {}, 'POST');
  if (error) return notify('bad', 'That did not work', error);
  const lines = message.trim().split('\n');
  const isNote = line => line.startsWith('kinfs: ');
  openDialog('Invite a host', [
    h('p', withCode('Run this on the new host. Add `--roaming` on a laptop, and `--import` if the folder has files.')),
    h('pre', {tabindex: 0}, `kinfs join ${lines.find(line => !isNote(line))} --mount DIR`),
    lines.filter(isNote).map(line => h('p.muted', withCode(line))),
  ]);
}

function offerPause() {
  const button = (label, query) => h('button.primary', {onclick: () => act('pause', query, 'Paused')}, label);
  openDialog('Pause copying', h('p', 'You can go on working. Your changes stay on this host meanwhile.'),
    [button('For an hour', {for: '1h'}), button('Until I resume', {})]);
}

export const hostButtons = ({has_socket: hasSocket, status: {line, node}}) => [
  hasSocket && h('button', {onclick: invite}, 'Invite a host…'),
  (hasSocket || node.roaming) && (line.paused ?
    h('button.primary', {onclick: () => act('pause', {undo: 'yes'}, 'Resumed')}, 'Resume') :
    h('button', {onclick: offerPause}, 'Pause…')),
];

/** The notice of a mass change names the command that the button stands for. */
export const noticeBanner = notice => h('p.banner.warn', withCode(notice), notice.includes('--dismiss-alarms') &&
  [' ', h('button', {onclick: () => act('dismiss', {}, 'Dismissed')}, 'Dismiss')]);

export const nameFilter = ({page, find}) => h('input.grow', {type: 'search', placeholder: 'Filter names',
  'aria-label': 'Filter names', value: find, oninput: event => page.turn({find: event.target.value, from: 0})});

export function pinButton({pins, status}, path) {
  if (!status.node.roaming) return null;
  return pins.includes(path) ? h('button', {onclick: () => act('pin', {path, undo: 'yes'}, 'Unpinned')}, 'Unpin') :
    h('button', {onclick: () => act('pin', {path}, 'Pinned; the files come in the background')}, 'Pin to this host');
}

/** Returns {path, word} for the pin or the eviction that holds for a path: the nearest one at or above it. */
export function choiceOf({pins, evictions}, path) {
  const covers = top => topOf(top) === topOf(path) && (top === '' || `${path}/`.startsWith(`${top}/`));
  return [...pins.map(top => ({path: top, word: 'pinned'})), ...evictions.map(top => ({path: top, word: 'evicted'}))]
    .filter(choice => covers(choice.path)).sort((a, b) => b.path.length - a.path.length)[0];
}

export function choiceButtons(overview, path) {
  if (!overview.status.node.roaming) return null;
  const choice = choiceOf(overview, path) || {};
  const button = (label, call, query, success) => h('button',
    {onclick: () => act(call, {path, ...query}, success), 'aria-label': `${label} ${nameText(path)}`}, label);
  return [
    choice.path === path && (choice.word === 'pinned' ? button('Unpin', 'pin', {undo: 'yes'}, 'Unpinned') :
      button('Keep again', 'pin', {undo: 'yes'}, 'Ended the eviction')),
    choice.word !== 'pinned' && button('Pin', 'pin', {}, 'Pinned; the files come in the background'),
    choice.word !== 'evicted' && button('Evict', 'evict', {}, 'Evicted; large files go once they are safe elsewhere'),
  ];
}

export function pinsCard(overview) {
  const {pins, status} = overview;
  return status.node.roaming && card('Pinned', `always on ${status.node.name}`, pins.length === 0 ?
    h('p.muted', 'To pin a file or folder, look for it under Files.') :
    h('ul.rows', {id: 'pins'}, pins.map(path => h('li',
      h('a.grow', {href: `#history/${path}`}, path ? pathLabel(path) : 'All files'), pinButton(overview, path)))));
}
