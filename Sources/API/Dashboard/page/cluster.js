// The view of the whole: ring, members, load, what happened.

import { Chart } from './chart.js';
import { $, attribute, count, h, labelCells, note, number, seconds, size, text } from './dom.js';
import { PERCENTILES } from './load.js';
import { Ring } from './ring.js';

// As in the alert SwiftwaterQuotaAlmostFull.
const ALMOST_FULL = 0.8;
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });
const LATENCY = { series: PERCENTILES.map((percent) => `p${percent}`), words: seconds, least: 0.001 };
const CHARTS = [
  { title: 'Requests', field: 'rates', series: ['writes', 'reads', 'failures'], words: (rate) => `${compact.format(rate.toFixed(1))}/s`, least: 4 },
  { title: 'Request latency', field: 'request', ...LATENCY },
  { title: 'Commit latency', field: 'commit', ...LATENCY },
  { title: 'Disk sync latency', field: 'fsync', ...LATENCY },
];

export class ClusterView {
  hasPast = true;

  constructor(history, api, clock, story, load) {
    Object.assign(this, { api, clock, story, load });
    this.ring = new Ring($('#ring'), history);
    this.pointedAt = null;
    this.charts = CHARTS.map((chart) => new Chart(chart, (time) => {
      this.pointedAt = time;
      this.drawCharts(clock.time);
    }));
    $('#charts').append(...this.charts.map(({ node }) => node));
  }

  animate(time) { this.ring.drawFlights(time); }

  draw(health) {
    this.health = health;
    this.ring.draw(health);
    const names = health.members.map(({ name }) => name);
    if (names.join() !== this.names) $('#members tbody').replaceChildren(...names.map((name) => this.row(name)));
    this.names = names.join();
    for (const [place, member] of health.members.entries()) this.drawRow($('#members tbody').rows[place], member);
    const state = health.leader?.state ?? health.answering[0]?.state;
    text($('#facts'), !state ? '' : [
      `Revision ${number(state.revision)}`, `${count(state.last_log_index - state.first_log_index + 1, 'entry', 'entries')} in the log`,
      state.snapshot_bytes && `snapshot ${size(state.snapshot_bytes)}`].filter(Boolean).join(' · '));
    this.drawQuota(state, health.quotaUse);
    this.drawArchive(state?.archive, state?.diagnosis?.archive_problem);
    this.story.draw(health.time, $('#happened'));
    this.drawCharts(health.time);
  }

  drawQuota(state, use) {
    $('#quota').hidden = state?.store_bytes === undefined;
    if ($('#quota').hidden) return;
    attribute($('#quota'), 'data-tone', use >= 1 ? 'bad' : use >= ALMOST_FULL ? 'warn' : 'good');
    attribute($('#quota progress'), 'value', use);
    const quota = state.quota_bytes ? ` of ${size(state.quota_bytes)} quota (${Math.floor(100 * use)}%)` : ', no quota until the upgrade is finalized';
    text($('#quota span'), `${size(state.store_bytes)}${quota} · history ${size(state.history.bytes_in_use)}`);
  }

  drawArchive(archive, doubt) {
    $('#archive').hidden = !archive;
    if (!archive) return;
    const noLag = archive.up_to_date ? 'up to date' : 'lag unknown';
    text($('#archive span'), [
      archive.url, `revision ${number(archive.revision)}`, archive.lag_ms ? `lag ${number(Math.ceil(archive.lag_ms / 1_000))} s` : noLag,
      archive.gaps && count(archive.gaps, 'gap'), archive.problem, doubt].filter(Boolean).join(' · '));
  }

  row(name) {
    const lead = h('button', { class: 'small subtle', onclick: () => this.lead(name) }, 'Make leader');
    return labelCells($('#members'), h('tr', {}, h('th', { scope: 'row' }, name), h('td', {}, h('span', { class: 'badge' })),
      Array.from({ length: 5 }, () => h('td', { class: 'n' })), h('td', {}, lead)));
  }

  drawRow(row, member) {
    const { state, last, follows } = member;
    const { leader } = this.health;
    const { round_trip_us: trip, last_contact_ms: contact } = (leader && member.progress) ?? {};
    attribute(row, 'class', state ? null : 'gone');
    text($('.badge', row), member.role);
    attribute($('.badge', row), 'data-tone', member.tone);
    // A new leader counts a silent member's last contact from its own election.
    const isHeard = member.progress?.match_index > 0;
    const cells = [number(last?.term), number(last?.last_log_index), number(last?.commit_index),
      follows && trip != null ? seconds(trip / 1e6) : '–', isHeard && contact != null ? `${seconds(contact / 1e3)} ago` : '–'];
    for (const [place, words] of cells.entries()) text(row.cells[place + 2], words);
    $('button', row).disabled = !(this.clock.isNow && leader?.state && member !== leader && follows && member.voter);
  }

  async lead(name) {
    const leader = this.health.leader.name;
    note($('#lead-note'), '');
    const { status, message } = await this.api.ask('/v1/cluster/transfer-leadership', { name }, leader).catch((error) => ({ status: error.message }));
    if (status !== 'OK') note($('#lead-note'), `${leader} could not transfer leadership to ${name}: ${status}`, 'bad');
    else note($('#lead-note'), message);
  }

  drawCharts(time) {
    const from = time - Number($('#range :checked').value);
    const stamp = [Math.floor(time / 1_000), $('#range :checked').value, this.pointedAt, innerWidth].join();
    if (stamp === this.charted) return;
    this.charted = stamp;
    const samples = this.load.between(from, time);
    const troubles = this.load.troubles(from, time);
    for (const chart of this.charts) chart.draw(samples, from, time, this.pointedAt, troubles);
  }
}
