// The card that lists, makes, restores and removes snapshots.
import {card, h, openDialog, withCode} from './dom.js';
import {offerRestore} from './history.js';
import {act} from './server.js';
import {count, date, pathText, size} from './words.js';

const folderText = path => pathText(path) || 'all files';

function offerSnapshot(path) {
  const now = new Date();
  const stamp = new Date(now - now.getTimezoneOffset() * 60000).toISOString().slice(0, 16).replace(/[T:]/g, '-');
  const name = h('input', {value: `saved-${stamp}`, 'aria-label': 'Name of the snapshot'});
  const make = () => act('snapshot', {path, name: encodeURIComponent(name.value)}, 'Made the snapshot');
  openDialog(`Make a snapshot of ${folderText(path)}`,
    [h('p', 'A snapshot keeps this state on all hosts until you remove it. It leaves local folders out.'), name],
    h('button.primary', {onclick: make}, 'Make it'));
}

function offerRemoval(name, path) {
  openDialog(`Remove the snapshot ${pathText(name)}`,
    h('p', 'The whole snapshot goes on all hosts, with the versions that only it has. That cannot be undone.'),
    h('button.primary', {onclick: () => act('snapshot', {path, name, undo: 'yes'}, 'Removed the snapshot')}, 'Remove'));
}

function snapshotRow({name, path, covers, time, files, bytes, complete}, here) {
  const extent = !complete ? 'unfinished' : files !== undefined && `${count(files, 'file')}, ${size(bytes)}`;
  const button = (verb, onclick) => h('button', {onclick, 'aria-label': `${verb} ${pathText(name)}`}, `${verb}…`);
  return h('li',
    h('div.grow', h('strong', pathText(name)),
      h('p.muted', [`Covers ${folderText(covers)}`, date(time), extent].filter(Boolean).join(' · '))),
    h('div.actions', complete && button('Restore', () => offerRestore({path, snapshot: name}, time)),
      button('Remove', () => offerRemoval(name, here))));
}

/** `snapshots` is the server's answer for the folder at `path`, or undefined until that has come. */
export function snapshotsCard(snapshots, path) {
  return card('Snapshots', h('button', {onclick: () => offerSnapshot(path)}, 'Make a snapshot…'),
    !snapshots ? h('p.muted', 'Loading…') : snapshots.error ? h('p.muted', withCode(snapshots.error)) :
      snapshots.list.length === 0 ? h('p.muted', 'No snapshot has this folder.') :
        h('ul.rows', {id: 'snapshots'}, snapshots.list.map(one => snapshotRow(one, path))));
}
