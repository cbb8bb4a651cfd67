/**
 * The response to an API call of a command or an agent. Node's `Response` class takes longer to load than a short
 * command takes to run, so `LightResponse` imitates the few members that the API client reads. `toResponse` creates a
 * real `Response` for other callers.
 */
import type { IncomingMessage } from "node:http";

export class LightResponse {
  readonly #incoming: IncomingMessage;
  readonly #signal: AbortSignal | undefined;
  #body: ReadableStream<Uint8Array> | undefined;

  constructor(incoming: IncomingMessage, signal: AbortSignal | undefined) {
    this.#incoming = incoming.on("error", () => undefined); // Whoever reads the body gets the error.
    this.#signal = signal;
  }

  get status(): number {
    return this.#incoming.statusCode ?? 502;
  }

  get ok(): boolean {
    return this.status >= 200 && this.status < 300;
  }

  get headers(): Pick<Headers, "get"> {
    return { get: (name) => this.#incoming.headersDistinct[name.toLowerCase()]?.join(", ") ?? null };
  }

  get body(): ReadableStream<Uint8Array> {
    const chunks = this.#chunks();
    this.#body ??= new ReadableStream<Uint8Array>({
      pull: async (controller) => {
        const { done, value } = await chunks.next();
        if (done === true) controller.close();
        else controller.enqueue(value);
      },
      cancel: () => void this.#incoming.destroy(),
    });
    return this.#body;
  }

  async text(): Promise<string> {
    const parts: Uint8Array[] = [];
    for await (const chunk of this.#chunks()) parts.push(chunk);
    return Buffer.concat(parts).toString();
  }

  toResponse(): Response {
    const { status } = this;
    const named = Object.entries(this.#incoming.headersDistinct);
    const headers = named.flatMap(([name, values = []]) => values.map((value): [string, string] => [name, value]));
    // `Response` throws if it is given a body with one of these statuses.
    if (![204, 205, 304].includes(status)) return new Response(this.body, { status, headers });
    this.#incoming.resume();
    return new Response(null, { status, headers });
  }

  async *#chunks(): AsyncGenerator<Uint8Array, void, void> {
    try {
      yield* this.#incoming as AsyncIterable<Uint8Array>;
    } catch (cause) {
      this.#signal?.throwIfAborted(); // The signal's reason is more informative than Node's "aborted".
      throw new Error("the answer broke off", { cause });
    }
  }
}
