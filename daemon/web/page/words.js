// Puts paths, sizes and times into words. Paths are percent-encoded; see daemon/web/shown_tree.h.
import {h} from './dom.js';

/** Control characters, those that turn the writing direction, and bytes that are not UTF-8 stay encoded. */
export function pathText(path) {
  return path.replace(/%[0-7][0-9A-F]|%[C-F][0-9A-F](%[89AB][0-9A-F])+/g, bytes => {
    try {
      const character = decodeURIComponent(bytes);
      return /[\p{Cc}\p{Bidi_Control}]/u.test(character) ? bytes : character;
    } catch {
      return bytes;
    }
  });
}

/** Returns the path of the top of a path's volume: 'photos:', or '' in the first one. */
export const topOf = path => path.slice(0, path.indexOf(':') + 1);
export const lastName = path => path.slice(path.lastIndexOf('/') + 1);
export const parentOf = path => path.slice(0, Math.max(0, path.lastIndexOf('/')));
export const nameText = path => pathText(lastName(path));
export const pathLabel = path => [h('span.muted', pathText(path.slice(0, path.lastIndexOf('/') + 1))), nameText(path)];
export const isPicture = path => /\.(png|jpe?g|gif|webp)$/i.test(path);
export const count = (n, noun) => `${n.toLocaleString('en')} ${noun}${n === 1 ? '' : 's'}`;
export const percent = share => `${Math.round(100 * share)} %`;

export function size(bytes) {
  if (bytes < 1024) return count(Math.round(bytes), 'byte');
  const power = Math.min(5, Math.floor(Math.log2(bytes) / 10));
  const value = bytes / 1024 ** power;
  return `${value.toFixed(value < 100 ? 1 : 0)} ${' KMGTP'[power]}iB`;
}

export function duration(seconds) {
  if (seconds < 60) return count(Math.ceil(seconds), 'second');
  if (seconds < 5400) return count(Math.round(seconds / 60), 'minute');
  return seconds < 172800 ? count(Math.round(seconds / 3600), 'hour') : count(Math.round(seconds / 86400), 'day');
}

const DATES = new Intl.DateTimeFormat(undefined, {dateStyle: 'medium', timeStyle: 'medium'});
export const date = ms => DATES.format(ms);

export function ago(ms) {
  const seconds = (Date.now() - ms) / 1000;
  const words = Math.abs(seconds) < 60 ? 'just now' : seconds < 0 ? date(ms) : `${duration(seconds)} ago`;
  return h('time', {title: date(ms)}, words);
}
