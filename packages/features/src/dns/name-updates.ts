/**
 * The DNS server has its own thread, which answers from a cache of names that the main thread fills. This class
 * collects the main thread's updates, so that they can all be sent in one message. Several updates of one name are
 * merged: a name that is evicted and then added again, for example, is sent only as added.
 */
import type { NameState, SentMeaning, ToDnsThread } from "./protocol.js";
import type { Bytes } from "./wire.js";

export class NameUpdates {
  /** The changes to the DNS thread's cache, by cache key. Null evicts a name. */
  #states = new Map<Bytes, NameState | null>();
  #answers: [name: Bytes, key: Bytes | null][] = [];

  /** Sets what a name resolves to. The name may be served from the cache only after `setCurrent`. */
  setMeaning(key: Bytes, meaning: SentMeaning): void {
    this.#states.set(key, { meaning: JSON.stringify(meaning), isCurrent: false });
  }

  /** Pass false when the name's app has changed, so that the next query for the name asks the main thread again. */
  setCurrent(key: Bytes, isCurrent: boolean): void {
    const unsentMeaning = this.#states.get(key)?.meaning;
    this.#states.set(key, { meaning: unsentMeaning, isCurrent });
  }

  evict(key: Bytes): void {
    this.#states.set(key, null);
  }

  /** Tells the queries that are waiting for `name` under which key it is now cached. */
  answerQuestion(name: Bytes, key: Bytes): void {
    this.#answers.push([name, key]);
  }

  /** Makes the queries that are waiting for `name` get SERVFAIL. */
  failQuestion(name: Bytes): void {
    this.#answers.push([name, null]);
  }

  sendAll(send: (message: ToDnsThread) => void): void {
    if (this.#states.size + this.#answers.length === 0) return;
    send({ kind: "names", states: this.#states, answers: this.#answers });
    this.#states = new Map();
    this.#answers = [];
  }
}
