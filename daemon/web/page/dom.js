// Builds and updates elements. Strings always become text nodes, so no name or content is ever parsed as HTML.

const HANDLERS = ['onclick', 'onchange', 'oninput', 'onkeydown'];
const SHAPES = ['svg', 'g', 'circle', 'line', 'path', 'text', 'title'];
const ICONS = {
  check: 'M5 12.5l4.5 4.5L19 7.5',
  alert: 'M12 5v9M12 18.5v.5',
  file: 'M6 3h8l4 4v14H6zM14 3v4h4',
  folder: 'M3 5h6l2 3h10v11H3z',
  fork: 'M12 21v-8L5 4M12 13l7-9M5 9V4h5M19 9V4h-5',
};

function fill(element, children) {
  for (const child of children.flat(Infinity)) {
    if (child || child === 0) element.append(child);
  }
  return element;
}

/** Makes an element, as in h('a.button', {href}, 'text'). Attributes are optional. False values are left out. */
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const element = SHAPES.includes(tag) ?
    document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  element.classList.add(...classes.filter(Boolean));
  const attributes = children[0] && children[0].constructor === Object ? children.shift() : {};
  for (const [name, value] of Object.entries(attributes)) {
    if (HANDLERS.includes(name)) element[name] = value;
    else if (value !== false) setAttribute(element, name, value);
  }
  return fill(element, children);
}

function setAttribute(element, name, value) {
  // The content security policy allows styles only through this property.
  if (name === 'style') element.style.cssText = value;
  else element.setAttribute(name, value);
}

function patch(old, fresh) {
  if (old.nodeName !== fresh.nodeName) {
    old.replaceWith(fresh);
  } else if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== fresh.data) old.data = fresh.data;
  } else {
    for (const name of old.getAttributeNames()) {
      if (!fresh.hasAttribute(name)) old.removeAttribute(name);
    }
    for (const {name, value} of fresh.attributes) {
      if (old.getAttribute(name) !== value) setAttribute(old, name, value);
    }
    for (const name of HANDLERS) old[name] = fresh[name];
    if (old.type === 'checkbox') old.checked = fresh.checked;
    if (old.type === 'textarea' && old.value !== fresh.value) old.value = fresh.value;
    (fresh.hasAttribute('data-keyed') ? patchKeyed : patchChildren)(old, fresh);
  }
}

/** Each child keeps its element for as long as its data-key is there, so the browser holds focus and place. */
function patchKeyed(old, fresh) {
  const wanted = new Map([...fresh.children].map(node => [node.dataset.key, node]));
  [...old.childNodes].filter(node => !node.dataset || !wanted.has(node.dataset.key)).forEach(node => node.remove());
  const kept = new Map([...old.children].map(node => [node.dataset.key, node]));
  let next = old.firstChild;
  for (const [key, node] of wanted) {
    if (kept.has(key)) patch(kept.get(key), node);
    if (next && kept.get(key) === next) next = next.nextSibling;
    else old.insertBefore(kept.get(key) || node, next);
  }
}

function patchChildren(old, fresh) {
  const before = [...old.childNodes];
  const after = [...fresh.childNodes];
  after.forEach((node, i) => before[i] ? patch(before[i], node) : old.append(node));
  before.slice(after.length).forEach(node => node.remove());
}

/** Gives the element with this id new content. It changes only what differs, so focus and selection stay. */
export function show(id, ...children) {
  patchChildren(document.getElementById(id), fill(h('div'), children));
}

export const icon = name => h(`svg.icon.${name}`, {viewBox: '0 0 24 24', 'aria-hidden': true},
  h('path', {d: ICONS[name]}));
export const card = (title, aside, ...children) =>
  h('section.card', h('div.head', h('h2', title), h('span.muted', aside)), children);
export const empty = (title, words) => h('div.empty', h('strong', title), h('p.muted', words));

/** Shows the text between backquotes as a command. */
export const withCode = text => text.split('`').map((part, i) => i % 2 ? h('code', part) : part);

export function openDialog(title, content, buttons) {
  const dialog = document.getElementById('dialog');
  dialog.replaceChildren(h('h2', {id: 'dialog-title'}, title), h('div.content', content),
    h('div.actions', {onclick: event => event.target.matches('button') && dialog.close()},
      h('button', {autofocus: true}, buttons ? 'Cancel' : 'Close'), buttons));
  if (!dialog.open) dialog.showModal();
}

/** `tone` is good, bad or busy. `details` is the output of a command. */
export function notify(tone, title, details = '') {
  show('notice', h(`div.toast.${tone}`,
    h('div.grow', h('strong', title), h('p.muted', details.replace(/^kinfs: /gm, '').trim())),
    tone !== 'busy' && h('button', {onclick: () => show('notice')}, 'Close')));
}
