// Calls `kinfs web`. Addresses are relative, so each has the token of the page's own address.
import {notify} from './dom.js';
import {topOf} from './words.js';

/** The values must be percent-encoded already, as paths are. */
export function address(call, query = {}) {
  const top = topOf(query.path || '');
  const whole = top ? {...query, volume: top.slice(0, -1), path: query.path.slice(top.length + 1)} : query;
  return `api/${call}?${Object.entries(whole).map(pair => pair.join('=')).join('&')}`;
}

/** Returns the answer, or {error} with words for the user. Never throws. */
export async function ask(call, query, method = 'GET', body = undefined) {
  try {
    const response = await fetch(address(call, query), {method, body});
    if (response.headers.get('Content-Type') === 'application/json') return await response.json();
    return {error: await response.text() || response.statusText};
  } catch {
    return {error: '`kinfs web` does not answer. If it has ended, start it again and open its new link.'};
  }
}

// The control that was used last, or that has opened the dialog. An inert view loses the focus.
let lastControl = null;
document.getElementById('view').addEventListener('focusin', event => lastControl = event.target);

/**
 * Makes a call that changes something, once for each query, and shows the outcome. `success` is a text, or makes one of
 * the first answer. Returns that answer if all have succeeded, and else false.
 */
export async function act(call, queries, success, body) {
  const view = document.getElementById('view');
  if (view.inert) return false;
  view.inert = true;
  notify('busy', 'Working…');
  const answers = [];
  for (const query of [queries].flat()) answers.push(await ask(call, query, 'POST', body));
  view.inert = false;
  (view.contains(lastControl) ? lastControl : view).focus({preventScroll: true});
  const error = answers.map(answer => answer.error || '').join('\n').trim();
  const failure = Array.isArray(queries) ? 'Not all of that has worked' : 'That did not work';
  const title = typeof success === 'function' ? success(answers[0]) : success;
  notify(error ? 'bad' : 'good', error ? failure : title, error || answers.map(answer => answer.message).join(''));
  window.dispatchEvent(new Event('acted'));
  return !error && (answers[0] || {});
}
