// Kubernetes Secrets stay off the screen until somebody asks for them.

import { h } from './dom.js';

export const MASK = '••••••••';

// How a Secret begins in protobuf and in JSON, under any --etcd-prefix.
const BEGINNINGS = ['k8s\0\n\x0c\n\x02v1\x12\x06Secret', '{"kind":"Secret"'];

const head = (bytes) => (bytes?.base64 ? atob(bytes.base64.slice(0, 32)) : bytes ?? '');

export const isSecret = (key, data) => head(key).startsWith('/registry/secrets/') || BEGINNINGS.some((start) => head(data).startsWith(start));

export const revealButton = (onclick) => h('button', { type: 'button', class: 'small plain reveal', onclick }, `${MASK} Show Secret`);

// `make` builds the node that shows the value.
export const masked = (isHidden, make) => (isHidden ? revealButton(({ target }) => target.replaceWith(make())) : make());
