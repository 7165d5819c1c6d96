// The remedies below the banner. A member builds them from all members' facts, and corrects the verdict's advice (Assessment.swift).

import { $, h } from './dom.js';
import { LOOK_MS } from './feed.js';

const RETRY_MS = 1_000;
// The rivals' revisions in a remedy are refreshed this often.
const REFRESH_MS = 10_000;

// For a member that is the only one to answer.
export function remediesIn({ diagnosis }) {
  const steps = diagnosis?.steps.filter(({ text }) => text) ?? [];
  return steps.length ? [{ text: steps.map(({ text }) => text).join(' '), codes: steps.flatMap(({ codes }) => codes) }] : [];
}

export class Assessor {
  #question = null;
  #failedAt = -Infinity;
  #answeredAt = -Infinity;
  #isAsking = false;
  #assessment = null;

  constructor(feed, api) { Object.assign(this, { feed, api }); }

  // The `advice` and the `remedies` to draw for `health`. The last remedies stay while a member is asked.
  about({ answering, refusal, level, advice }) {
    if (!answering.length) return { advice, remedies: refusal ? remediesIn(refusal) : [] };
    // Only what the rules read, so that the question changes rarely.
    const answers = answering.map(({ state: { name, cluster_id, term, leader, health, diagnosis } }) => (
      { name, cluster_id, term, leader, diagnosis, health: health && { ...health, reason: '' } }));
    if (refusal?.diagnosis) answers.push({ name: location.host, diagnosis: refusal.diagnosis });
    const isWell = level === 'healthy';
    if (isWell && !answers.some(({ diagnosis }) => diagnosis?.steps.length)) {
      this.#question = this.#assessment = null;
      return { advice, remedies: [] };
    }
    const question = JSON.stringify(answers, (key, value) => (key === 'copies' ? value.length : value));
    const isStale = answers.some(({ diagnosis }) => diagnosis?.copies?.length) && performance.now() - this.#answeredAt > REFRESH_MS;
    if (question !== this.#question || isStale) this.#ask(question, answers);
    const isCorrected = question === this.#question && level && !isWell;
    return { advice: (isCorrected && this.#assessment.advice) || advice, remedies: this.#assessment?.remedies ?? [] };
  }

  async #ask(question, answers) {
    if (this.#isAsking || performance.now() - this.#failedAt < RETRY_MS) return;
    const { feed, api } = this;
    const [name] = feed.reachable;
    if (!name) return;
    this.#isAsking = true;
    try {
      this.#assessment = await api.send(feed.origin(name), '/v1/cluster/assess', { answers }, { patienceMs: LOOK_MS });
      this.#question = question;
      this.#answeredAt = performance.now();
    } catch {
      this.#question = this.#assessment = null;
      this.#failedAt = performance.now();
    }
    this.#isAsking = false;
  }
}

// One click selects a whole code. No flag breaks across lines.
function paragraph({ text, codes }) {
  const parts = text.split(/([\w-]+)/);
  const node = h('p', {}, parts.map((part) => (codes.includes(part) || part.startsWith('--') ? h('code', {}, part) : part)));
  node.normalize();
  return node;
}

// Only when they change, so that a selection stays.
export function drawRemedies(remedies) {
  const node = $('#remedies');
  node.hidden = !remedies.length;
  if (node.textContent !== remedies.map(({ text }) => text).join('')) node.replaceChildren(...remedies.map(paragraph));
}
