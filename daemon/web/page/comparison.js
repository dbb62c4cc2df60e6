// Lines several versions of a text up beside their base. The server has made a unified diff for each.

const CONTEXT_LINES = 3;
const MOST_WORD_PAIRS = 250000;  // beyond that, all between the first and the last change of a line is marked

const linesOf = text => text === '' ? [] : text.replace(/\n$/, '').split('\n');

/** Returns, by index in the base, the lines that are `changed` (null: removed) and those `inserted` before it. */
function editsOf(diff) {
  const changed = new Map();
  const inserted = new Map();
  let index = 0;
  let unpaired = 0;  // removed lines that no added line has replaced yet
  for (const line of linesOf(diff).slice(2)) {
    if (line[0] === '@') {
      const [, first, length] = /^@@ -(\d+)(?:,(\d+))?/.exec(line);
      index = length === '0' ? Number(first) : first - 1;
      unpaired = 0;
    } else if (line[0] === ' ') {
      index++;
      unpaired = 0;
    } else if (line[0] === '-') {
      changed.set(index++, null);
      unpaired++;
    } else if (line[0] === '+' && unpaired > 0) {
      changed.set(index - unpaired--, line.slice(1));
    } else if (line[0] === '+') {
      if (!inserted.has(index)) inserted.set(index, []);
      inserted.get(index).push(line.slice(1));
    }
  }
  return {changed, inserted};
}

const wordsOf = line => line.match(/[\p{L}\p{M}\p{N}_]+|[^]/gu) || [];

/** Returns the indexes of the words of `own` that are not in its longest common subsequence with `other`. */
function unmatched(own, other) {
  let [first, end, otherEnd] = [0, own.length, other.length];
  while (first < Math.min(end, otherEnd) && own[first] === other[first]) first++;
  while (first < Math.min(end, otherEnd) && own[end - 1] === other[otherEnd - 1]) {
    end--;
    otherEnd--;
  }
  const [a, b] = [own.slice(first, end), other.slice(first, otherEnd)];
  const out = new Set(a.map((word, i) => first + i));
  if (a.length * b.length > MOST_WORD_PAIRS) return out;
  const common = [...a, null].map(() => new Uint16Array(b.length + 1));
  a.forEach((word, i) => b.forEach((rival, j) => {
    common[i + 1][j + 1] = word === rival ? common[i][j] + 1 : Math.max(common[i][j + 1], common[i + 1][j]);
  }));
  for (let [i, j] = [a.length, b.length]; i > 0 && j > 0;) {
    if (common[i][j] === common[i - 1][j]) i--;
    else if (common[i][j] !== common[i][--j]) out.delete(first + --i);
  }
  return out;
}

/** Cuts `line` into parts, of which each second one differs from one of the `others`. */
export function changedWords(line, others) {
  const words = wordsOf(line);
  const changed = others.map(other => unmatched(words, wordsOf(other)));
  const differs = i => changed.some(indexes => indexes.has(i));
  const parts = [''];
  words.forEach((word, i) => {
    const isMarked = differs(i) || word === ' ' && differs(i - 1) && differs(i + 1);
    if (isMarked === (parts.length % 2 === 1)) parts.push('');
    parts[parts.length - 1] += word;
  });
  return parts;
}

/**
 * Returns rows of cells {kind, text, number, others}, one for each diff. The kinds are same, old, new, gone and gap.
 * A changed line has `others`: the texts that it was changed from, or to.
 */
export function lineUp(base, diffs) {
  const sides = diffs.map(diff => ({...editsOf(diff), isBase: diff === '', number: 0}));
  const cell = (side, kind, text, others) => ({kind, text, others, number: ++side.number});
  const rows = [];
  [...linesOf(base), null].forEach((line, index) => {
    const added = sides.map(side => side.inserted.get(index) || []);
    for (let n = 0; added.some(lines => n < lines.length); n++) {
      rows.push(sides.map((side, i) => n < added[i].length ? cell(side, 'new', added[i][n]) : {kind: 'gap'}));
    }
    if (line === null) return;
    const isTouched = sides.some(side => side.changed.has(index));
    const successors = sides.map(side => side.changed.get(index)).filter(Boolean);
    rows.push(sides.map(side => {
      if (side.isBase && isTouched) return cell(side, 'old', line, successors);
      if (!side.changed.has(index)) return cell(side, 'same', line);
      return side.changed.get(index) === null ? {kind: 'gone'} : cell(side, 'new', side.changed.get(index), [line]);
    }));
  });
  return rows;
}

/** Replaces each long run of rows without a change by the number of its rows. */
export function fold(rows) {
  const differs = rows.map(row => row.some(cell => cell.kind !== 'same'));
  if (!differs.includes(true)) return rows;
  const parts = [];
  rows.forEach((row, i) => {
    const isNear = differs.slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1).includes(true);
    if (i === 0 || parts[parts.length - 1].isNear !== isNear) parts.push({isNear, rows: []});
    parts[parts.length - 1].rows.push(row);
  });
  return parts.flatMap(part => part.isNear || part.rows.length <= CONTEXT_LINES ? part.rows : part.rows.length);
}
