// Puts the views together, and draws the one that is chosen in each frame.

import { enter, leaveIfSignedOut } from './account.js';
import { Clock } from './clock.js';
import { ClusterView } from './cluster.js';
import { ConsoleView } from './console.js';
import { $, text } from './dom.js';
import { API, Feed, shown, takeToken } from './feed.js';
import { History } from './history.js';
import { KeysView } from './keys.js';
import { LabView } from './lab.js';
import { LogView } from './log.js';
import { MembersView } from './members.js';

const may = await enter();
const history = new History();
const feed = new Feed(history, leaveIfSignedOut);
const api = new API(feed);
const clock = new Clock(history);
const cluster = new ClusterView(history, feed, api, clock);
const views = {
  cluster, log: new LogView(history, feed, api, clock), keys: new KeysView(history, api, clock), console: new ConsoleView(history, feed, api),
  lab: new LabView(history, feed, api, cluster), members: new MembersView(history, api, cluster),
};

for (const [name, isAllowed] of [['log', may.administers && may.readsAll], ['lab', may.administers], ['members', may.administers]]) {
  if (isAllowed) continue;
  delete views[name];
  $(`nav a[href="#${name}"]`).hidden = true;
}
document.body.classList.toggle('looks-on', !may.administers);
if (may.prefix) $('#browse').elements.prefix.value = shown(may.prefix);

function chosen() { return Object.hasOwn(views, location.hash.slice(1)) ? location.hash.slice(1) : 'cluster'; }

function show() {
  takeToken();
  for (const name of Object.keys(views)) {
    $(`#view-${name}`).hidden = name !== chosen();
    if (name !== chosen()) views[name].closed?.();
    const link = $(`nav a[href="#${name}"]`);
    if (name === chosen()) link.setAttribute('aria-current', 'page'); else link.removeAttribute('aria-current');
  }
  document.title = `${$(`nav a[href="#${chosen()}"]`).textContent} · Swiftwater`;
  // A view begins at its top, however far down the one before was.
  scrollTo(0, 0);
  views[chosen()].opened?.();
}

function frame() {
  // First, so that a fault in one frame does not stop the page.
  requestAnimationFrame(frame);
  clock.tick();
  views[chosen()].draw?.(clock.time);
  // What was said to the person who asked stays a moment.
  if (!(Date.now() - cluster.saidAt < 4_000)) text($('#summary'), cluster.summary(clock.time));
}

addEventListener('hashchange', show);
show();
requestAnimationFrame(frame);
