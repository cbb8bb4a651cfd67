/**
 * Runs an asynchronous job so that runs never overlap. Callers that arrive during a run all share the following run, so
 * a result is never older than the request for it. For example, an operator who requests a checkpoint while one is
 * being taken gets a new one, which includes all writes up to the request.
 */
export class SharedRuns<T> {
  readonly #work: () => Promise<T>;
  #running: Promise<T> | undefined;
  /** The run that will start when the current one has finished, whether that succeeds or fails. */
  #next: Promise<T> | undefined;

  constructor(work: () => Promise<T>) {
    this.#work = work;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  async run(): Promise<T> {
    if (this.#next !== undefined) return this.#next;
    if (this.#running === undefined) return this.#begin();
    const begin = async (): Promise<T> => this.#begin();
    return (this.#next = this.#running.then(begin, begin));
  }

  async #begin(): Promise<T> {
    this.#next = undefined;
    return (this.#running = this.#work().finally(() => (this.#running = undefined)));
  }
}
