// A read-only rendering of a stored value: highlighted JSON, or the field tree of a Kubernetes object.

import { count, h } from './dom.js';
import { kubernetesObject } from './kubernetes.js';
import { parsed } from './value.js';

// These keep a value of several megabytes from freezing the page.
const MAX_TOKENS = 20_000;
const MAX_INDENT = 40;
const FIELDS_PER_STEP = 300;

const JSON_TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|\{\s*\}|\[\s*\]|[{}[\],]|[^\s{}[\],]+/g;

// Indents the source text itself: JSON.stringify would round large numbers, and reorder or merge members.
function highlight(source) {
  const node = h('pre', { class: 'code', tabindex: 0 });
  let depth = 0, tokens = 0;
  const newline = (step) => `\n${'  '.repeat(Math.min(depth += step, MAX_INDENT))}`;
  for (const [token, string, colon] of source.matchAll(JSON_TOKEN)) {
    if (++tokens > MAX_TOKENS) {
      node.append(h('span', { class: 'quiet' }, '\n… Preview truncated. The raw value below is complete.'));
      break;
    }
    if (colon) node.append(h('span', { class: 'property' }, string), ': ');
    else if (token === '{' || token === '[') node.append(token + newline(1));
    else if (token === '}' || token === ']') node.append(newline(-1) + token);
    else if (token === ',') node.append(token + newline(0));
    else node.append(h('span', { class: string ? 'string' : 'literal' }, token));
  }
  return node;
}

// Branches start expanded until `budget.rows` runs out. The others are built on demand.
function tree(fields, budget = { rows: FIELDS_PER_STEP }) {
  const first = fields.slice(0, FIELDS_PER_STEP), rest = fields.slice(FIELDS_PER_STEP);
  budget.rows -= first.length;
  const rows = first.map(({ name, value, children }) => {
    const label = h('span', { class: 'property' }, name);
    if (!children?.length) return h('div', {}, label, ': ', h('span', { class: typeof value === 'string' ? 'string' : 'literal' }, String(value ?? '{}')));
    const open = budget.rows > 0 && name !== 'managedFields';
    const branch = h('details', { open }, h('summary', {}, label), open ? tree(children, budget) : null);
    if (!open) branch.addEventListener('toggle', () => branch.append(...tree(children)), { once: true });
    return branch;
  });
  if (!rest.length) return rows;
  const expand = ({ target }) => target.replaceWith(...tree(rest));
  return [...rows, h('button', { type: 'button', class: 'small subtle', onclick: expand }, count(rest.length, 'more field'))];
}

// `replacesRaw`: the raw value is unreadable, so the editor starts collapsed.
export function preview(value) {
  const object = kubernetesObject(value);
  if (object) {
    const title = h('h3', {}, h('span', { class: 'badge', 'data-tone': 'leader' }, object.kind), ' ', h('b', {}, object.name), ' ', h('span', { class: 'quiet' }, object.apiVersion));
    return { nodes: [title, h('div', { class: 'code tree' }, tree(object.fields))], replacesRaw: true };
  }
  const isJSON = typeof value.data === 'string' && /^\s*[{[]/.test(value.data) && parsed(value.data.trim()) !== undefined;
  return { nodes: isJSON ? [highlight(value.data)] : [], replacesRaw: false };
}
