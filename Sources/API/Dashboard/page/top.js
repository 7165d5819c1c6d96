// Who causes the load: the tables of all members added up, as `swiftwater top` shows them, and their course over time.

import { Chart } from './chart.js';
import { $, attribute, count, h, listed, note, number, seconds, size } from './dom.js';
import { Quotas } from './quotas.js';
import { shown } from './value.js';

const EVERY_MS = 2_000;
// The members count in periods of this length.
const STEP_MS = 10_000;
const ROWS = 15;
const PLOTTED = 3;

const amount = (rate) => number(Number(rate.toPrecision(3)));
const bytes = (rate) => size(Math.ceil(rate));
const COLUMNS = {
  requests: ['Requests', amount], bytes_in: ['Received', bytes], bytes_out: ['Sent', bytes], keys_examined: ['Keys examined', amount],
  failed_comparisons: ['Failed comparisons', amount], watch_bytes: ['Watch traffic', bytes], leases_granted: ['Leases granted', amount],
  time_us: ['Waiting', (rate) => seconds(rate / 1e6)], refused: ['Refused', amount],
};
const FIELDS = Object.keys(COLUMNS);

const label = (name) => (name === '' ? '(whole store)' : shown(name));
const sum = (items, term) => items.reduce((total, item) => total + term(item), 0);
// `pick` finds the counts in a report or in one of its periods.
const rate = (reports, pick, field) => sum(reports, (report) => 1_000 * (pick(report)?.[field] ?? 0) / Math.max(1_000, report.duration_ms));
const named = (name) => (report) => (report.byLabel ??= new Map(report.rows.map((row) => [label(row.name), row]))).get(label(name));
const whole = ({ total }) => total;

// A period that has only just begun says little.
function periodAt({ periods }, age) {
  let end = 0;
  return periods.find(({ duration_ms: ms }) => (end += ms) > age && ms >= 1_000);
}

export class TopView {
  constructor(history, feed, api) {
    Object.assign(this, { history, feed, api, quotas: new Quotas(api), order: null, plotted: [], pointedAt: null, dueAt: 0 });
    $('#top-choice').addEventListener('change', () => this.opened());
    const heading = (field) => h('th', { scope: 'col', class: 'n', 'data-field': field },
      h('button', { class: 'small subtle', title: 'Sort and plot by this column', onclick: () => this.sort(field) }, COLUMNS[field][0]));
    $('#top-rows thead').append(h('tr', {}, h('th', { scope: 'col' }, 'Name'), FIELDS.map(heading)));
    addEventListener('resize', () => this.drawCharts());
  }

  opened() { this.dueAt = 0; }

  sort(field) {
    this.order = this.order === field ? null : field;
    for (const cell of $('#top-rows thead tr').cells) attribute(cell, 'aria-sort', cell.dataset.field === this.order ? 'descending' : null);
    this.opened();
  }

  draw() {
    this.quotas.draw();
    if (this.loading || Date.now() < this.dueAt || !this.feed.reachable.length) return;
    this.dueAt = Date.now() + EVERY_MS;
    this.loading = this.load().finally(() => { this.loading = null; });
  }

  async load() {
    const { by, seconds: period } = $('#top-choice').elements;
    const asked = { by: by.value, seconds: Number(period.value) }, names = this.feed.reachable, field = this.order ?? 'requests';
    const ask = (plot) => Promise.all(names.map((name) => this.api.ask('/v1/cluster/top', { ...asked, plot }, name).catch((error) => ({ error }))));
    const answers = await ask(this.plotted);
    let reports = answers.filter(({ error }) => !error);
    const missing = this.history.names.filter((name) => !answers[names.indexOf(name)]?.total);
    if (!reports.length) return note($('#top-note'), answers[0].error.message, 'bad');
    note($('#top-note'), missing.length ? `Without ${listed(missing)}: no report.` : `From ${count(reports.length, 'member')}.`, missing.length ? 'warn' : '');
    const leaders = this.list(reports).filter((row) => row[field] > 0).sort((a, b) => b[field] - a[field]).slice(0, PLOTTED).map(({ name }) => name);
    if (leaders.some((name) => !this.plotted.map(label).includes(label(name)))) reports = (await ask(leaders)).filter(({ error }) => !error);
    this.plotted = leaders;
    return this.plot(reports, field, asked.seconds * 1_000);
  }

  // Returns all rows.
  list(reports) {
    const rates = (pick) => Object.fromEntries(FIELDS.map((field) => [field, rate(reports, pick, field)]));
    const total = rates(whole);
    // A column that is tiny beside all bytes or requests does not decide the order.
    const floor = (field) => (field.includes('bytes') ? total.bytes_in + total.bytes_out + total.watch_bytes : total.requests) / 10;
    const rank = (row) => (this.order ? row[this.order] : Math.max(...FIELDS.map((field) => row[field] / (Math.max(total[field], floor(field)) || 1))));
    const names = new Map(reports.flatMap(({ rows }) => rows.map(({ name }) => [label(name), name])));
    const all = [...names.values()].map((name) => ({ name, ...rates(named(name)) })).sort((a, b) => rank(b) - rank(a));
    const rows = all.slice(0, ROWS);
    const rest = Object.fromEntries(FIELDS.map((field) => [field, total[field] - sum(rows, (row) => row[field])]));
    const leads = (row, field) => rows.includes(row) && row[field] > 0 && all.every((other) => other[field] <= row[field]);
    const line = (name, row) => h('tr', { class: rows.includes(row) ? null : 'gone' }, h('th', { scope: 'row', title: name }, h('bdi', {}, name)),
      FIELDS.map((field) => h('td', { class: leads(row, field) ? 'n leads' : 'n' }, row[field] >= 0.001 ? COLUMNS[field][1](row[field]) : '–')));
    $('#top-rows tbody').replaceChildren(...rows.map((row) => line(label(row.name), row)), line('(others)', rest), line('(total)', total));
    return all;
  }

  plot(reports, field, spanMs) {
    const [title, words] = COLUMNS[field], now = Date.now();
    const stamp = JSON.stringify([field, this.plotted]);
    if (stamp !== this.drawn) {
      const point = (time) => { this.pointedAt = time; this.drawCharts(); };
      this.charts = [[`${title} per second`, 'total', ['Total']], ['Largest sources', 'leaders', this.plotted.map(label)]]
        .map(([heading, name, series]) => new Chart({ title: heading, field: name, series, words, least: 4, stepMs: STEP_MS }, point));
      $('#top-charts').replaceChildren(...this.charts.map(({ node }) => node));
    }
    const samples = [];
    for (let age = spanMs; age >= 0; age -= STEP_MS) {
      const periods = reports.map((report) => periodAt(report, age)).filter(Boolean);
      if (periods.length) samples.push({ time: now - age, total: [rate(periods, whole, field)], leaders: this.plotted.map((name) => rate(periods, named(name), field)) });
    }
    Object.assign(this, { drawn: stamp, samples, from: now - spanMs, to: now });
    this.drawCharts();
  }

  drawCharts() { if (!$('#view-top').hidden) for (const chart of this.charts ?? []) chart.draw(this.samples, this.from, this.to, this.pointedAt); }
}
