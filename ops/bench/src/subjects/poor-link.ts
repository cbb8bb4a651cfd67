/** A TCP link to a server on loopback that can be slow, or down. All its connections share its rate. */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { setTimeout as delay } from "node:timers/promises";
import { freePorts } from "@patina/security/testing";
import { until } from "@patina/testkit";

export class PoorLink {
  bitsPerSecond = Infinity;
  readonly #port: number;
  readonly #target: number;
  readonly #server = createServer((socket) => this.#forward(socket));
  readonly #sockets = new Set<Socket>();
  #bytesUntilDown = Infinity;
  #freeAtMs = 0;

  private constructor(port: number, target: number) {
    this.#port = port;
    this.#target = target;
  }

  static async to(endpoint: string): Promise<PoorLink> {
    const link = new PoorLink(await freePorts(1), Number(new URL(endpoint).port));
    await link.#listen();
    return link;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  /** After so many bytes, cuts all connections and refuses new ones for a time. Resolves when the link is back. */
  async failAfter(bytes: number, downMs: number): Promise<void> {
    this.#bytesUntilDown = bytes;
    await until("the link is used", () => !this.#server.listening, 120_000);
    await delay(downMs);
    await this.#listen();
  }

  close(): void {
    this.#bytesUntilDown = Infinity;
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async #listen(): Promise<void> {
    await once(this.#server.listen(this.#port, "127.0.0.1"), "listening");
  }

  #forward(client: Socket): void {
    const server = connect(this.#target, "127.0.0.1");
    for (const [from, to] of [
      [client, server],
      [server, client],
    ] as const) {
      this.#sockets.add(from.once("close", () => this.#sockets.delete(from)));
      pipeline(from, (chunks: AsyncIterable<Buffer>) => this.#paced(chunks), to).catch(() => to.destroy());
    }
  }

  async *#paced(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
    for await (const chunk of chunks) {
      this.#bytesUntilDown -= chunk.length;
      if (this.#bytesUntilDown <= 0) this.close();
      const nowMs = performance.now();
      this.#freeAtMs = Math.max(this.#freeAtMs, nowMs) + (chunk.length * 8000) / this.bitsPerSecond;
      if (this.#freeAtMs > nowMs) await delay(this.#freeAtMs - nowMs);
      yield chunk;
    }
  }
}
