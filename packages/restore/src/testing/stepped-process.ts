/**
 * Lets a test decide in which order the requests of several processes reach a store. Commands and agents open their stores by
 * URL, so a request is assigned to its process by its asynchronous context.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { ObjectStore } from "@patina/checkpoint";

/** Whether a process waits before the last of these requests, which are all that it has made. */
export type Stop = (requests: readonly string[]) => boolean;
export type Outcome<T> = { readonly value: T } | { readonly thrown: unknown };

export const NEVER: Stop = () => false;

const current = new AsyncLocalStorage<SteppedProcess<unknown>>();

export class SteppedProcess<T> {
  readonly requests: string[] = [];
  readonly #work: () => Promise<T>;
  readonly #waiting: (() => void)[] = [];
  #stop = NEVER;
  #onStopped: (() => void) | undefined;
  #outcome: Promise<Outcome<T>> | undefined;

  /** The work begins with the first call of `runTo` or `finish`. */
  constructor(work: () => Promise<T>) {
    this.#work = work;
  }

  /** The requests that have been made, but have not reached the store yet. */
  get pending(): string[] {
    return this.requests.slice(this.requests.length - this.#waiting.length);
  }

  /** Resolves once the request may proceed. While one request waits, the process's concurrent requests wait too. */
  async admit(request: string): Promise<void> {
    this.requests.push(request);
    if (this.#waiting.length === 0 && !this.#stop(this.requests)) return;
    this.#onStopped?.();
    await new Promise<void>((resolve) => void this.#waiting.push(resolve));
  }

  /** Runs the process until it reaches `stop`, or ends. */
  async runTo(stop: Stop): Promise<void> {
    const stopped = new Promise<void>((resolve) => void (this.#onStopped = resolve));
    await Promise.race([stopped, this.#resume(stop)]);
  }

  async finish(): Promise<Outcome<T>> {
    return this.#resume(NEVER);
  }

  async #resume(stop: Stop): Promise<Outcome<T>> {
    this.#stop = stop;
    for (const resolve of this.#waiting.splice(0)) resolve();
    this.#outcome ??= current.run(this, this.#work).then(
      (value) => ({ value }),
      (thrown: unknown) => ({ thrown }),
    );
    return this.#outcome;
  }
}

/** Makes each request to `bucket` wait for its process's turn. The requests are named as in `put old v1/iad/…`. */
export function stepRequestsTo(bucket: ObjectStore, name: string): void {
  const stepped =
    <Rest extends unknown[], Answer>(verb: string, send: (key: string, ...rest: Rest) => Promise<Answer>) =>
    async (key: string, ...rest: Rest): Promise<Answer> => {
      await current.getStore()?.admit(`${verb} ${name} ${key}`);
      return send(key, ...rest);
    };
  bucket.putIfAbsent = stepped("put", bucket.putIfAbsent.bind(bucket));
  bucket.get = stepped("get", bucket.get.bind(bucket));
  bucket.head = stepped("head", bucket.head.bind(bucket));
  bucket.list = stepped("list", bucket.list.bind(bucket));
  bucket.delete = stepped("delete", bucket.delete.bind(bucket));
}
