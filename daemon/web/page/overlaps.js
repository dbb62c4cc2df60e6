// Lets the user decide the overlaps of a text, and edit the result. The server sends whole lines, and gives the result
// the encoding and the line ends of the file.
import {changedWords} from './comparison.js';
import {h} from './dom.js';
import {count} from './words.js';

const CONTEXT_LINES = 3;
const MOST_FIELD_ROWS = 25;

const linesOf = text => text.match(/[^\n]*\n/g) || [];
const withoutEnd = text => text.replace(/\n$/, '');

export function textField(attributes, value) {
  const rows = value.split('\n', MOST_FIELD_ROWS).length;
  return Object.assign(h('textarea', {...attributes, rows, spellcheck: 'false'}), {value});
}

/** Lines of the result. `typed` is the content of their field, once the user has changed it. */
class Lines {
  constructor(text) {
    Object.assign(this, {original: text, typed: null});
  }

  get text() {
    return this.typed === null ? this.original : this.typed && `${this.typed}\n`;
  }
}

/** Cuts merged lines into those next to an overlap, and a folded rest. */
function mergedParts(text, isFirst, isLast) {
  const lines = linesOf(text);
  const [from, to] = [isFirst ? 0 : CONTEXT_LINES, lines.length - (isLast ? 0 : CONTEXT_LINES)];
  if (to - from <= CONTEXT_LINES) return [{result: new Lines(text)}];
  return [lines.slice(0, from), lines.slice(from, to), lines.slice(to)]
    .map((some, i) => ({result: new Lines(some.join('')), folded: i === 1 && some.length}))
    .filter(part => part.result.text);
}

/** Each choice keeps its own edits, so trying another one loses nothing. `result` is that of the present choice. */
function overlapPart(sides, hosts, number) {
  const choices = [[`Take ${hosts[0]}`, sides[0]], [`Take ${hosts[1]}`, sides[1]],
    [`Both, ${hosts[0]} first`, sides[0] + sides[1]], [`Both, ${hosts[1]} first`, sides[1] + sides[0]]];
  return {
    number,
    sides,
    words: sides.map((side, i) => changedWords(withoutEnd(side), [withoutEnd(sides[1 - i])])),
    choices: choices.slice(0, sides.every(Boolean) ? 4 : 2).map(([label, text]) => ({label, result: new Lines(text)})),
  };
}

export class OverlapEditor {
  /** `overlaps` is described in conflict_calls.h. `earlier` is the editor of the step before, if there was one. */
  constructor(overlaps, earlier = null) {
    const {parts, hosts} = overlaps;
    let number = 0;
    Object.assign(this, {overlaps, earlier, later: null});  // `later` is {editor, from}: the text that led to it
    this.parts = parts.flatMap((part, i) => part.length === 2 ? overlapPart(part, hosts, ++number) :
      mergedParts(part[0], i === 0, i === parts.length - 1));
    this.total = number;
    // A browser turns each CR in a field into LF.
    this.isEditable = !parts.flat().some(text => text.includes('\r'));
  }

  get open() {
    return this.parts.filter(part => !part.result);
  }

  /** The editor of the last step that the user has reached. */
  get latest() {
    return this.later ? this.later.editor.latest : this;
  }

  get hasWork() {
    return Boolean(this.earlier) || this.parts.some(({choices, result}) => choices ? result : result.typed !== null);
  }

  /** An open overlap has both sides. */
  get text() {
    const text = this.parts.map(part => part.result ? part.result.text : part.sides.join('')).join('');
    return this.overlaps.has_last_line_end ? text : text.replace(/\r?\n$/, '');
  }

  field(lines, label, draw) {
    const value = lines.typed === null ? withoutEnd(lines.original) : lines.typed;
    const oninput = event => {
      lines.typed = event.target.value;
      draw();
    };
    const placeholder = lines.text === '' && 'No lines';
    return textField({'aria-label': label, placeholder, oninput, readonly: !this.isEditable}, value);
  }

  drawOverlap(part, draw) {
    const title = `Overlap ${part.number} of ${this.total}`;
    const side = (words, i) => h('div.side', h('p.muted', this.overlaps.hosts[i]), part.sides[i] ?
      h('pre', words.map((text, n) => n % 2 ? h('mark', text) : text)) : h('pre.muted', 'No lines'));
    const button = ({label, result}) => h('button', {'aria-pressed': String(result === part.result), onclick: () => {
      part.result = result;
      draw();
    }}, label);
    return h(`div.overlap.${part.result ? 'good' : 'warn'}`, {role: 'group', 'aria-label': title},
      h('div.sides', part.words.map(side)),
      h('div.actions', h('strong.grow', title), part.choices.map(button)),
      part.result && this.field(part.result, `Result of overlap ${part.number}`, draw));
  }

  drawPart(part, draw) {
    if (part.choices) return this.drawOverlap(part, draw);
    const onclick = ({target: {parentNode}}) => {
      part.folded = false;
      draw();
      parentNode.firstChild.focus({preventScroll: true});
    };
    return h('div', part.folded ? h('button.fold', {onclick}, count(part.folded, 'merged line')) :
      this.field(part.result, 'Merged lines', draw));
  }

  /** `save` is null while nothing can be saved. `back` returns to the earlier step. */
  draw({draw, save, back}) {
    const {open, total, overlaps: {hosts, next_host: nextHost, obstacle}} = this;
    const goOn = () => {
      const first = document.querySelector('.overlap.warn');
      if (!first) return save && save();
      first.scrollIntoView({block: 'center'});
      return first.querySelector('button').focus({preventScroll: true});
    };
    const onkeydown = event => {
      if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey) || event.repeat) return;
      event.preventDefault();
      goOn();
    };
    const label = open.length > 0 ? 'Next overlap' : nextHost ? `Continue with ${nextHost}` : 'Save the result';
    return h('section.merge', {onkeydown},
      h('div.top', h('div.grow', h('h2', `Merge ${hosts.join(' with ')}`), h('p.muted',
        this.overlaps.has_ancestor ? 'The changes overlap. ' : 'No common ancestor was found. ',
        'Take a side or both in each overlap. ', this.isEditable ? 'You can edit all lines of the result.' :
          'The result cannot be edited here, since the browser would change its mixed line ends.'))),
      h('div', obstacle && h('p.banner.warn', `The result cannot be saved now: ${obstacle}`)),
      h('div', this.parts.map(part => this.drawPart(part, draw))),
      // The buttons stand on the left, since notices cover the other corner.
      h('div.actions.bottom',
        h(open.length > 0 ? 'button' : 'button.primary', {onclick: goOn, disabled: open.length === 0 && !save}, label),
        h('span.muted', 'Ctrl+Enter'),
        h('span.grow', {role: 'status'}, `${total - open.length} of ${count(total, 'overlap')} decided`,
          nextHost && h('span.muted', ' · the file is saved as soon as no version overlaps')),
        this.earlier && h('button', {onclick: back}, 'Back')));
  }
}
