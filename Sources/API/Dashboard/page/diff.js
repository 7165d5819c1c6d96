// What a key held before and after a change: the parts that both have, those that were taken away, and those that came.

import { h, number } from './dom.js';
import { fieldLines, kubernetesObject } from './kubernetes.js';
import { hex } from './value.js';

// Texts up to so many characters are compared word by word, longer ones line by line.
const WORDS_UP_TO = 1 << 14;
// A word is one with the space before it and the quotes around it.
const WORDS = /\s*(?:["']?[\p{L}\p{N}_]+["']?|\S)|\s+/gu;
// What differs is looked through for common parts up to so many pairs; beyond, all of it counts as replaced.
const MOST_PAIRS = 1 << 18;
// Of what did not change, so many parts are shown beside what did; and of each run so many at most.
const LAYOUTS = {
  words: { beside: 12, most: 200 }, bytes: { beside: 8, most: 200 }, lines: { beside: 2, most: 20 }, items: { beside: 2, most: 20 },
};
const LONGEST_PART = 500;
const TAGS = { same: 'span', old: 'del', new: 'ins' };

function split(value, byLines) {
  if (!value) return { layout: null, parts: [] };
  if (value.list) return { layout: 'items', parts: value.list };
  const object = kubernetesObject(value);
  if (object) return { layout: 'lines', parts: fieldLines(object.fields) };
  if (typeof value.data !== 'string') return { layout: 'bytes', parts: hex(value.data) };
  return byLines ? { layout: 'lines', parts: value.data.split('\n') } : { layout: 'words', parts: value.data.match(WORDS) ?? [] };
}

// Calls `add` with 'same', 'old' or 'new' and the parts of each run. The table holds the longest common subsequences of all ends.
function compare(old, now, add) {
  const width = now.length + 1;
  const longest = new Uint16Array((old.length + 1) * width);
  for (let i = old.length - 1; i >= 0; i -= 1) {
    for (let j = now.length - 1; j >= 0; j -= 1) {
      const place = i * width + j;
      longest[place] = old[i] === now[j] ? longest[place + width + 1] + 1 : Math.max(longest[place + width], longest[place + 1]);
    }
  }
  // A few parts that both happen to have are no more than a riddle.
  let [i, j] = longest[0] * 3 < Math.min(old.length, now.length) ? [old.length, now.length] : [0, 0];
  let oldFrom = 0, nowFrom = 0;
  while (i < old.length && j < now.length) {
    if (old[i] === now[j]) {
      add('old', old.slice(oldFrom, i));
      add('new', now.slice(nowFrom, j));
      const from = i;
      while (i < old.length && old[i] === now[j]) { i += 1; j += 1; }
      add('same', old.slice(from, i));
      [oldFrom, nowFrom] = [i, j];
    } else if (longest[(i + 1) * width + j] >= longest[i * width + j + 1]) i += 1; else j += 1;
  }
  add('old', old.slice(oldFrom));
  add('new', now.slice(nowFrom));
}

// Runs of parts, in order: { change, layout, parts }.
export function difference(before, after) {
  const texts = [before, after].map((value) => value?.data).filter((data) => typeof data === 'string');
  const byLines = texts.some((text) => text.length > WORDS_UP_TO || text.includes('\n'));
  const old = split(before, byLines), now = split(after, byLines);
  const runs = [];
  const add = (change, parts, layout = now.layout) => { if (parts.length) runs.push({ change, layout, parts }); };
  if (old.layout !== now.layout) {
    add('old', old.parts, old.layout);
    add('new', now.parts);
    return runs;
  }
  const shorter = Math.min(old.parts.length, now.parts.length);
  let start = 0, end = 0;
  while (start < shorter && old.parts[start] === now.parts[start]) start += 1;
  while (end < shorter - start && old.parts.at(-1 - end) === now.parts.at(-1 - end)) end += 1;
  const [gone, come] = [old, now].map(({ parts }) => parts.slice(start, parts.length - end));
  add('same', now.parts.slice(0, start));
  if (gone.length * come.length <= MOST_PAIRS) {
    compare(gone, come, add);
  } else {
    add('old', gone);
    add('new', come);
  }
  add('same', now.parts.slice(now.parts.length - end));
  return runs;
}

// The first and the last parts of a run, and how many are left out.
function excerpt({ change, layout, parts }, place, runs) {
  const { beside, most } = LAYOUTS[layout];
  const isBeside = change === 'same' && runs.length > 1;
  const head = isBeside ? (place > 0 ? beside : 0) : most, tail = isBeside && place < runs.length - 1 ? beside : 0;
  const clipped = (some) => some.map((part) => (part.length > LONGEST_PART ? `${part.slice(0, LONGEST_PART)}…` : part));
  if (parts.length <= head + tail + 1) return { first: clipped(parts), omitted: 0, last: [] };
  return { first: clipped(parts.slice(0, head)), omitted: parts.length - head - tail, last: clipped(parts.slice(parts.length - tail)) };
}

export function drawDifference(before, after) {
  const runs = difference(before, after);
  if (!runs.length) return h('pre', { class: 'difference' }, h('span', { class: 'gap' }, 'empty'));
  return h('pre', { class: 'difference' }, ...runs.flatMap((run, place) => {
    const { first, omitted, last } = excerpt(run, place, runs);
    const isRows = run.layout === 'lines' || run.layout === 'items', space = run.layout === 'bytes' ? ' ' : '';
    const nodes = (parts) => (isRows ? parts.map((part) => h(TAGS[run.change], { class: 'row' }, part))
      : parts.length ? [h(TAGS[run.change], {}, parts.join(space)), space] : []);
    const words = run.change === 'same' ? '…' : `… ${number(omitted)} more ${run.layout}`;
    const gap = omitted ? [h('span', { class: isRows ? 'gap row' : 'gap' }, words), space] : [];
    return [...nodes(first), ...gap, ...nodes(last)];
  }));
}
