/** The next events in virtual time: a binary heap, ordered by time and then by scheduling. */
import { assert } from "@patina/base";

interface Entry<T> {
  readonly atMs: number;
  readonly order: number;
  readonly item: T;
}

/** More events at one instant mean that two of them cause each other without end, which no timeout of a test could stop. */
const AT_ONE_INSTANT_MAX = 100_000;

export class EventQueue<T> {
  readonly #heap: Entry<T>[] = [];
  #scheduled = 0;
  #instantMs = -Infinity;
  #atThisInstant = 0;

  get size(): number {
    return this.#heap.length;
  }

  push(atMs: number, item: T): void {
    this.pushBack({ atMs, order: this.#scheduled++, item });
  }

  /** Puts an entry back at its old position. */
  pushBack(entry: Entry<T>): void {
    const heap = this.#heap;
    let at = heap.push(entry) - 1;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent] as Entry<T>;
      if (!isBefore(entry, above)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = entry;
  }

  pop(): Entry<T> | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (first !== undefined) this.#count(first.atMs);
    if (first === undefined || last === undefined || heap.length === 0) return first;
    let at = 0;
    for (;;) {
      let child = at * 2 + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1] as Entry<T>, heap[child] as Entry<T>)) child++;
      const below = heap[child] as Entry<T>;
      if (!isBefore(below, last)) break;
      heap[at] = below;
      at = child;
    }
    heap[at] = last;
    return first;
  }

  #count(atMs: number): void {
    if (atMs === this.#instantMs) this.#atThisInstant++;
    else this.#atThisInstant = 1;
    this.#instantMs = atMs;
    assert(this.#atThisInstant <= AT_ONE_INSTANT_MAX, "time passes between events");
  }
}

function isBefore<T>(a: Entry<T>, b: Entry<T>): boolean {
  return a.atMs !== b.atMs ? a.atMs < b.atMs : a.order < b.order;
}
