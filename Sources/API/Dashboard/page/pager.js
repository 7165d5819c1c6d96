// Previous and Next for a list that the server pages with `start_after`. Only one page is in the document at a time.

import { h, number, text } from './dom.js';

export class Pager {
  constructor(node, turned) {
    const button = (label, move) => h('button', { type: 'button', class: 'small plain', onclick: () => {
      move();
      this.show();
      turned();
    } }, label);
    this.node = node;
    node.append(button('Previous', () => this.starts.pop()), h('span', { class: 'quiet' }), button('Next', () => this.starts.push(this.next)));
    this.reset();
  }

  get after() { return this.starts.at(-1); }

  reset() {
    this.starts = [];
    this.show();
  }

  // `next`: the last item of this page, if another page follows.
  show(next) {
    const [previous, label, following] = this.node.children;
    this.next = next;
    previous.disabled = !this.starts.length;
    following.disabled = !next;
    text(label, `Page ${number(this.starts.length + 1)}`);
    this.node.hidden = previous.disabled && following.disabled;
  }
}
