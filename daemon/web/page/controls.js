// The buttons that change this host. The overview has `pins` only if the user may give it commands.
import {card, h, notify, openDialog, withCode} from './dom.js';
import {act, ask} from './server.js';
import {pathLabel} from './words.js';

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

export const hostButtons = ({pins, status: {line}}) => pins && [
  h('button', {onclick: invite}, 'Invite a host…'),
  line && (line.paused ? h('button.primary', {onclick: () => act('pause', {undo: 'yes'}, 'Resumed')}, 'Resume') :
    h('button', {onclick: offerPause}, 'Pause…')),
];

export function pinButton({pins, status}, path) {
  if (!pins || !status.node.roaming) return null;
  return pins.includes(path) ? h('button', {onclick: () => act('pin', {path, undo: 'yes'}, 'Unpinned')}, 'Unpin') :
    h('button', {onclick: () => act('pin', {path}, 'Pinned; the files come in the background')}, 'Pin to this host');
}

export function pinsCard(overview) {
  const {pins, status} = overview;
  return pins && status.node.roaming && card('Pinned', `always on ${status.node.name}`, pins.length === 0 ?
    h('p.muted', 'To pin a file or folder, open it under History.') :
    h('ul.rows', {id: 'pins'}, pins.map(path => h('li',
      h('a.grow', {href: `#history/${path}`}, path ? pathLabel(path) : 'All files'), pinButton(overview, path)))));
}
