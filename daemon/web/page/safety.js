// The cards of the overview that say how safe the files are: their copies, and the backup.
import {card, h, withCode} from './dom.js';
import {ago, count, parentOf, pathLabel, size} from './words.js';

const STANDINGS = [
  ['all', 'good', 'All copies'], ['fewer', 'warn', 'Fewer copies'], ['one', 'warn', 'One copy'],
  ['none', 'bad', 'No whole copy'], ['unknown', 'calm', 'Not known'], ['local', 'calm', 'Local, on this host alone'],
];

function tally(counted) {
  const rows = STANDINGS.filter(([key]) => counted[key] > 0);
  return [
    rows.length === 0 && h('p.muted', 'There are no files yet.'),
    h('ul.rows', {id: 'copies'},
      rows.map(([key, tone, words]) =>
        h('li', h('span.grow', words), h(`span.pill.${tone}`, count(counted[key], 'file')))),
      counted.files.map(({path, words}) => h('li',
        h('a.grow', {href: `#files/${parentOf(path)}`}, pathLabel(path), h('p.muted', words))))),
    counted.at_risk > counted.files.length &&
      h('p.muted', withCode(`${counted.at_risk - counted.files.length} more are at risk; see \`kinfs copies\`.`)),
    counted.is_partial && h('p.banner.warn', 'Some folders could not be counted.'),
  ];
}

/** `counted` is the answer to the last count, if any. `onclick` begins a count; without it, one is under way. */
export function copiesCard({quorum}, counted, onclick) {
  return card('Copies', `${quorum.n} of each file on near hosts`,
    counted && (counted.error ? h('p.muted', withCode(counted.error)) : tally(counted)),
    h('div.spread', h('p.muted', counted && !counted.error ? ['Your files, counted ', ago(counted.time)] :
      'A count reads the names of all your files.'),
    h('button', {onclick, disabled: !onclick}, onclick ? 'Count' : 'Counting…')));
}

function backupRow({host, daily, overdue, last_good: lastGood, files, bytes, last_failed: lastFailed}) {
  const [tone, word] = overdue ? ['bad', 'overdue'] : lastFailed ? ['warn', 'failed'] : ['good', daily && 'daily'];
  return h('li',
    h('div.grow', h('strong', lastGood ? ago(Date.parse(lastGood)) : 'None is done yet'),
      h('p.muted', `By ${host}`, lastGood && ` · ${count(files, 'file')}, ${size(bytes)}`),
      lastFailed && h('p.muted', 'The attempt ', ago(Date.parse(lastFailed)), ' has failed.')),
    word && h(`span.pill.${tone}`, word));
}

export const backupCard = ({backups}) => backups && card('Backup', 'the last good one', backups.length === 0 ?
  h('p.muted', withCode('There is none. `kinfs backup --daily REPOSITORY` saves all files to another disk or place.')) :
  h('ul.rows', {id: 'backups'}, backups.map(backupRow)));
