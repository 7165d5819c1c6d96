// The page's URL: #VIEW?NAME=VALUE&…. The fragment never reaches a server, so key names stay out of proxy logs.

import { shown } from './value.js';

export function route() {
  const [, view, query] = /^#?([^?]*)(.*)$/.exec(location.hash);
  // A plus in a hand-typed key is a plus.
  return { view, query: new URLSearchParams(query.replaceAll('+', '%2B')) };
}

// Values are bytes, as the API gives them. Null ones are omitted.
export function link(view, parameters) {
  const pairs = Object.entries(parameters).filter(([, value]) => value !== null)
    .map(([name, value]) => `${name}=${encodeURIComponent(shown(value).toWellFormed()).replaceAll('%2F', '/')}`);
  return pairs.length ? `#${view}?${pairs.join('&')}` : `#${view}`;
}

// Records a view's state in the URL, unless the user has left that view.
export function record(view, parameters, { replace = false } = {}) {
  const { href } = new URL(link(view, parameters), location.href);
  if (route().view === view && href !== location.href) history[replace ? 'replaceState' : 'pushState'](null, '', href);
}
