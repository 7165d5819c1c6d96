// Keys and values as text, and back without loss. The API gives bytes as a string if they are UTF-8, and else as { base64 }.

import { count, size } from './dom.js';

// Characters that a text field changes or does not show. Tabs and line feeds are safe in a textarea.
const UNSAFE = /[\0-\x08\x0b-\x1f\x7f-\x9f\u2028\u2029\ufeff]/g;
const BASE64 = /^base64:((?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?)$/;
const MAX_FOLDERS = 20;
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

const isText = (bytes) => typeof bytes === 'string';
export const isSafe = (bytes) => isText(bytes) && bytes.search(UNSAFE) < 0;
const json = (content) => JSON.stringify(content, null, 2).replace(UNSAFE, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`);

export const octets = (bytes) => (isText(bytes) ? new TextEncoder().encode(bytes) : Uint8Array.from(atob(bytes.base64), (one) => one.charCodeAt(0)));
export const hex = (bytes) => Array.from(octets(bytes), (byte) => HEX[byte]);
export const base64 = (array) => btoa(Array.from(array, (byte) => String.fromCharCode(byte)).join(''));

export function fromOctets(array) {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(array);
  } catch {
    return { base64: base64(array) };
  }
}

// The prefixes of a key that end with a slash, shortest first. Only the innermost: a key can have thousands.
export function folders(key) {
  const array = octets(key);
  return [...array.keys()].filter((index) => array[index] === 0x2f).slice(-MAX_FOLDERS).map((index) => fromOctets(array.subarray(0, index + 1)));
}

// Undefined if the input is not JSON.
export function parsed(input) {
  try { return JSON.parse(input); } catch { return undefined; }
}

export const quoted = (bytes) => (isText(bytes) ? json(bytes) : `base64:${bytes.base64}`);

// A key on one line. It gets quotes where it could be mistaken for another. Invariant: typed(shown(key)) equals key.
export const shown = (key) => (isSafe(key) && !/[\t\n]/.test(key) && typed(key) === key ? key : quoted(key));

export function typed(input) {
  const encoded = BASE64.exec(input)?.[1];
  if (encoded) return fromOctets(octets({ base64: encoded }));
  const inner = input.startsWith('"') && parsed(input);
  return inner && shown(inner) === input ? inner : input;
}

// The ways to edit a value, the plainest first. Invariant: if a format holds a value, read(write(value)) equals it.
export const FORMATS = {
  data: { help: 'Stored exactly as typed.', holds: ({ data }) => isSafe(data), write: ({ data }) => data, read: (input) => ({ data: input }) },
  list: {
    help: 'One item per line. Empty lines are ignored.',
    holds: ({ list }) => list?.every((item) => isSafe(item) && item !== '' && !item.includes('\n')),
    write: ({ list }) => list.join('\n'),
    read: (input) => ({ list: input.split('\n').filter(Boolean) }),
  },
  escaped: {
    help: 'A JSON string, or an array of strings.',
    holds: ({ list, data }) => Boolean(list) || isText(data),
    write: ({ list, data }) => json(list ?? data),
    read(input) {
      const content = parsed(input);
      if (![content].flat().every(isText)) throw new SyntaxError('Expected a JSON string or an array of strings.');
      if (![content].flat().every((one) => one.isWellFormed())) throw new SyntaxError('The text contains an unpaired surrogate. Use Hex for raw bytes.');
      return isText(content) ? { data: content } : { list: content };
    },
  },
  hex: {
    help: 'Two hexadecimal digits per byte.',
    holds: ({ list }) => !list,
    write: ({ data }) => hex(data).join(' ').replace(/(.{47}) /g, '$1\n'),
    read(input) {
      const groups = input.split(/\s+/);
      if (groups.some((group) => group.length % 2 || /[^0-9a-f]/i.test(group))) throw new SyntaxError('Each byte needs two hexadecimal digits.');
      return { data: fromOctets(Uint8Array.from(groups.join('').match(/../g) ?? [], (pair) => parseInt(pair, 16))) };
    },
  },
};

export const formatOf = (value) => Object.keys(FORMATS).find((name) => FORMATS[name].holds(value));
export const isSame = (one, other) => JSON.stringify(one) === JSON.stringify(other);
export const describe = ({ list, data }) => (list ? `list of ${count(list.length, 'item')}` : `${size(octets(data).length)} of ${isText(data) ? 'text' : 'binary data'}`);
