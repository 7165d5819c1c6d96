// The Queues view: the counts of all queues, or one queue's jobs in one state.

import { $, arrange, confirmed, h, labelCells, note, number, size, text } from './dom.js';
import { explain } from './editor.js';
import { digits } from './feed.js';
import { Pager } from './pager.js';
import { link } from './route.js';
import { fromOctets, hex, isSafe, octets, quoted, shown, typed } from './value.js';

const PAGE = 20;
const RELOAD_MS = 2_000;
const STATES = ['waiting', 'running', 'delayed', 'dead'];
const SLASH = 0x2f;

// These strings compare as the names' bytes do.
const order = (name) => hex(name).join('');
const block = (content) => h('pre', { tabindex: 0 }, isSafe(content) ? content : quoted(content));

export class QueuesView {
  // `roots`: the prefixes that the user may read.
  constructor(api, roots) {
    Object.assign(this, { api, roots, rows: new Map(), dueAt: Infinity });
    this.pager = new Pager($('#queue-pages'), () => this.load());
    $('#job-states').addEventListener('change', ({ target }) => { location.hash = link('queues', { name: this.name, state: target.value }); });
  }

  // #queues?name=NAME&state=STATE shows one queue.
  opened(query) {
    this.name = typed(query.get('name') ?? '');
    this.state = STATES.find((state) => state === query.get('state')) ?? STATES[0];
    this.rows.clear();
    this.pager.reset();
    text($('#view-queues h2'), this.name ? `Queue ${shown(this.name)}` : 'Queues');
    $('#all-queues').hidden = !this.name;
    $('#job-states').hidden = !this.name;
    $(`#job-states [value=${this.state}]`).checked = true;
    if (order(this.name) !== this.counted) for (const node of $('#job-states').querySelectorAll('b')) text(node, '');
    $('#jobs').dataset.state = this.state;
    $('#jobs').hidden = true;
    $('#queues').hidden = true;
    note($('#queues-note'), 'Loading …');
    note($('#job-note'), '');
    this.load();
  }

  closed() { this.loading = null; }

  draw() { if (Date.now() >= this.dueAt) this.load(); }

  async load() {
    const loading = Symbol('loading');
    Object.assign(this, { loading, dueAt: Infinity });
    try {
      const page = await (this.name ? this.listJobs() : this.listQueues());
      if (this.loading !== loading) return;
      if (this.name) this.showJobs(page); else this.showQueues(page);
      this.pager.show(page.next);
      const subject = this.name ? `${this.state} jobs` : 'queues';
      const isPaged = page.next || this.pager.after;
      const empty = isPaged ? `No ${subject} on this page.` : this.name ? `No ${subject}.` : 'No queue has jobs.';
      note($('#queues-note'), this.rows.size ? '' : empty);
    } catch (error) {
      if (this.loading !== loading) return;
      note($('#queues-note'), explain(error), 'bad');
      if (error.isFinal) return;
    }
    this.dueAt = Date.now() + RELOAD_MS;
  }

  async listQueues() {
    const { after } = this.pager, found = new Map();
    // One at a time: the event streams already use some of the browser's six connections.
    for (const prefix of this.roots) {
      const { queues } = await this.api.ask('/v1/queue/list', { prefix, start_after: after });
      for (const counts of [...queues, ...await this.queueOwning(prefix)]) found.set(order(counts.queue), counts);
    }
    const queues = [...found.keys()].filter((key) => key > order(after ?? '')).sort().map((key) => found.get(key));
    return { queues: queues.slice(0, PAGE), next: queues.length > PAGE && queues[PAGE - 1].queue };
  }

  // The right to read NAME/ covers the queue NAME, whose name is not under that prefix.
  async queueOwning(prefix) {
    const array = octets(prefix);
    if (array.at(-1) !== SLASH) return [];
    try {
      const { counts } = await this.api.ask('/v1/queue/show', { queue: fromOctets(array.subarray(0, -1)) });
      return STATES.some((state) => counts[state]) ? [counts] : [];
    } catch (error) {
      if (error.code !== 'INVALID_ARGUMENT') throw error;
      return [];
    }
  }

  listJobs() {
    return this.api.ask('/v1/queue/show', { queue: this.name, state: this.state.toUpperCase(), start_after: this.pager.after, limit: PAGE, preview: true });
  }

  // Rows that stay keep their nodes, and so the focus and the selection.
  showRows(table, items, keyOf, make) {
    this.rows = new Map(items.map((item) => [keyOf(item), this.rows.get(keyOf(item)) ?? labelCells(table, make(item))]));
    arrange(table.tBodies[0], [...this.rows.values()]);
    table.hidden = !items.length;
  }

  showQueues({ queues }) {
    this.showRows($('#queues'), queues, ({ queue }) => order(queue), ({ queue: name }) => h('tr', {},
      h('th', { scope: 'row' }, h('a', { href: link('queues', { name }) }, shown(name))),
      STATES.map((state) => h('td', { class: 'n' }, h('a', { href: link('queues', { name, state }) })))));
    for (const counts of queues) {
      for (const [place, state] of STATES.entries()) {
        const cell = this.rows.get(order(counts.queue)).cells[place + 1].firstChild;
        text(cell, number(counts[state]));
        cell.className = !counts[state] ? 'none' : state === 'dead' ? 'bad' : '';
      }
    }
  }

  showJobs({ counts, jobs }) {
    this.counted = order(this.name);
    for (const state of STATES) text($(`#job-states [value=${state}] + b`), number(counts[state]));
    this.showRows($('#jobs'), jobs, (job) => JSON.stringify(job), (job) => this.jobRow(job));
  }

  jobRow(job) {
    const { name: queue, state } = this, id = shown(job.id);
    const key = fromOctets(Uint8Array.from([queue, state === 'dead' ? '/.dead/' : '/.jobs/', job.name].flatMap((part) => [...octets(part)])));
    const isCut = octets(job.payload).length < job.size;
    const button = (label, tone, onclick) => h('button', { class: `small ${tone}`, 'data-writes': true, 'aria-label': `${label} job ${id}`, onclick }, label);
    return h('tr', {},
      h('th', { scope: 'row' }, h('code', {}, id)),
      h('td', { class: 'n' }, number(job.attempt)),
      h('td', {}, job.size ? block(job.payload) : h('span', { class: 'quiet' }, 'Empty'), isCut ? h('a', { href: link('keys', { key }) }, `Show all ${size(job.size)}`) : null),
      h('td', { class: 'error' }, job.error ? block(job.error) : '–'),
      h('td', { class: 'lease' }, job.lease ? h('a', { href: link('leases', { id: digits(job.lease) }) }, digits(job.lease)) : '–'),
      h('td', {}, h('div', { class: 'buttons' },
        state === 'dead' ? button('Retry', 'plain', () => this.change('retry', 'retried', queue, job.id)) : null,
        button('Cancel', 'danger', () => this.cancel(queue, job.id)))));
  }

  async cancel(queue, id) {
    const detail = 'This deletes the job and its payload. A worker that is running it can no longer commit.';
    if (await confirmed(`Delete job ${shown(id)}?`, detail, 'Delete')) await this.change('cancel', 'cancelled', queue, id);
  }

  // `result`: the response's field, which also words the note.
  async change(call, result, queue, id) {
    try {
      const isDone = (await this.api.ask(`/v1/queue/${call}`, { queue, id }))[result];
      note($('#job-note'), isDone ? `Job ${shown(id)} was ${result}.` : `Job ${shown(id)} is no longer there.`, isDone ? 'good' : 'warn');
      this.load();
    } catch (error) {
      note($('#job-note'), explain(error), 'bad');
    }
  }
}
