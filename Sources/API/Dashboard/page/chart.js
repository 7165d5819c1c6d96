// A chart of a few series over time. Its legend reads out the newest sample, or the one under the pointer.

import { h, moment, s, text } from './dom.js';
import { PATIENCE_MS, SAMPLE_MS } from './load.js';

const MARGIN = { left: 54, right: 6, top: 10, bottom: 20 };
const TIME_STEPS = [10_000, 15_000, 20_000, 30_000, 60_000, 120_000, 300_000, 600_000, 1_200_000];
const TIME_LABEL_PX = 80;

// At most four round steps from zero that reach `most`.
function ticks(most) {
  const power = 10 ** Math.floor(Math.log10(most / 4));
  const step = power * [1, 2, 5, 10].find((factor) => factor * power * 4.001 >= most);
  return Array.from({ length: Math.ceil(most / step) + 1 }, (_, place) => place * step);
}

export class Chart {
  // `field` names the array in a sample that has one value for each of `series`. `least` is the lowest top of the axis.
  // `point` is told the time under the pointer, or null.
  constructor({ title, field, series, words, least, stepMs = SAMPLE_MS }, point) {
    // Samples further apart than `gapMs` are not joined: the page knows nothing of the time between.
    Object.assign(this, { field, words, least, gapMs: PATIENCE_MS + stepMs });
    this.values = series.map(() => h('b'));
    this.when = h('time');
    this.svg = s('svg', { role: 'img', tabindex: 0, 'aria-label': `${title}. The arrow keys move the readout.` });
    this.node = h('figure', { class: 'chart' }, h('div', { class: 'head' }, h('h3', {}, title), this.when), this.svg,
      h('figcaption', {}, series.map((name, place) => h('span', { class: `key series-${place}` }, h('i'), `${name} `, this.values[place]))));
    const follow = ({ clientX }) => point(this.timeAt(clientX - this.svg.getBoundingClientRect().left));
    this.svg.addEventListener('pointermove', follow);
    this.svg.addEventListener('pointerdown', follow);
    this.svg.addEventListener('pointerleave', ({ pointerType }) => { if (pointerType === 'mouse') point(null); });
    this.svg.addEventListener('blur', () => point(null));
    this.svg.addEventListener('keydown', ({ key }) => {
      const step = { ArrowLeft: -stepMs, ArrowRight: stepMs }[key];
      if (step) point(Math.min(this.to, Math.max(this.from, this.readAt + step)));
    });
  }

  timeAt(x) { return this.from + (this.to - this.from) * (x - MARGIN.left) / (this.right - MARGIN.left); }
  x(time) { return MARGIN.left + (this.right - MARGIN.left) * (time - this.from) / (this.to - this.from); }
  y(value) { return this.bottom - (this.bottom - MARGIN.top) * value / this.ticks.at(-1); }

  // `troubles` are the periods to shade.
  draw(samples, from, to, pointedAt, troubles = []) {
    const all = samples.flatMap((sample) => sample[this.field]).filter((value) => value !== null);
    Object.assign(this, {
      from, to, right: this.svg.clientWidth - MARGIN.right, bottom: this.svg.clientHeight - MARGIN.bottom, ticks: ticks(Math.max(this.least, ...all)),
    });
    const distance = ({ time }) => Math.abs(time - (pointedAt ?? to));
    const [read] = samples.filter((sample) => distance(sample) < this.gapMs).sort((a, b) => distance(a) - distance(b));
    this.readAt = read?.time ?? pointedAt ?? to;
    const values = read?.[this.field] ?? [];
    for (const [place, node] of this.values.entries()) text(node, values[place] == null ? '–' : this.words(values[place]));
    text(this.when, pointedAt === null ? '' : `at ${moment(this.readAt)}`);
    const note = s('text', { class: 'note', x: this.x((from + to) / 2), y: this.y(this.ticks[1] * 1.5) }, 'No data in this period');
    this.svg.replaceChildren(...troubles.map((period) => this.shade(period)), ...this.axes(), ...this.values.map((_, place) => this.line(samples, place)).reverse(),
      ...(all.length ? [] : [note]), ...(read && pointedAt !== null ? this.cursor(read) : []));
  }

  shade({ level, from, to }) {
    const left = this.x(Math.max(from, this.from)), right = this.x(Math.min(to, this.to));
    return s('rect', { class: level, x: left, y: MARGIN.top, width: Math.max(0, right - left), height: Math.max(0, this.bottom - MARGIN.top) });
  }

  axes() {
    const step = TIME_STEPS.find((ms) => this.x(this.from + ms) - MARGIN.left >= TIME_LABEL_PX) ?? TIME_STEPS.at(-1);
    const nodes = this.ticks.flatMap((value) => [
      s('line', { class: 'grid', x1: MARGIN.left, x2: this.right, y1: this.y(value), y2: this.y(value) }),
      s('text', { class: 'y', x: MARGIN.left - 8, y: this.y(value) }, value ? this.words(value) : '0')]);
    for (let time = Math.ceil(this.from / step) * step; time <= this.to; time += step) {
      const x = this.x(time);
      nodes.push(s('line', { class: 'grid', x1: x, x2: x, y1: this.bottom, y2: this.bottom + 4 }));
      if (x < this.right - TIME_LABEL_PX / 4) nodes.push(s('text', { class: 'x', x, y: this.bottom + 13 }, moment(time)));
    }
    return nodes;
  }

  line(samples, place) {
    const runs = [];
    for (const [number, { time, [this.field]: values }] of samples.entries()) {
      if (values[place] === null) continue;
      const before = samples[number - 1];
      if (before?.[this.field][place] == null || time - before.time > this.gapMs) runs.push([]);
      runs.at(-1).push([this.x(time).toFixed(1), this.y(values[place]).toFixed(1)]);
    }
    return s('g', { class: `series-${place}` }, runs.flatMap((run) => (run.length === 1 ? [s('circle', { cx: run[0][0], cy: run[0][1], r: 2 })] : [
      place > 0 ? null : s('path', { class: 'area', d: `M${run.join(' ')}V${this.bottom}H${run[0][0]}Z` }), s('polyline', { points: run.join(' ') })])));
  }

  cursor({ time, [this.field]: values }) {
    const x = this.x(time);
    return [s('line', { class: 'cursor', x1: x, x2: x, y1: MARGIN.top, y2: this.bottom }),
      ...values.flatMap((value, place) => (value === null ? [] : [s('circle', { class: `series-${place}`, cx: x, cy: this.y(value), r: 3.5 })]))];
  }
}
