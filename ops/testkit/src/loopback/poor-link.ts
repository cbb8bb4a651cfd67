/** A TCP link to a server on loopback that can be slow, long, or down. All its connections share its rate. */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { PassThrough } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setTimeout as delay } from "node:timers/promises";
import { freePorts } from "@patina/security/testing";
import { until } from "../until.ts";

interface UnderWay {
  readonly chunk: Buffer;
  readonly arrivesAtMs: number;
}

export class PoorLink {
  bitsPerSecond = Infinity;
  roundTripMs = 0;
  /** Carried so far, in both directions. */
  bytes = 0;
  readonly #port: number;
  readonly #target: URL;
  readonly #server = createServer((socket) => this.#forward(socket));
  readonly #sockets = new Set<Socket>();
  #bytesUntilDown = Infinity;
  #freeAtMs = 0;

  private constructor(port: number, target: URL) {
    this.#port = port;
    this.#target = target;
  }

  static async to(endpoint: string): Promise<PoorLink> {
    const link = new PoorLink(await freePorts(1), new URL(endpoint));
    await link.#listen();
    return link;
  }

  get endpoint(): string {
    return `${this.#target.protocol}//${this.#target.hostname}:${this.#port}`;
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
    await once(this.#server.listen(this.#port, this.#target.hostname), "listening");
  }

  #forward(client: Socket): void {
    const server = connect(Number(this.#target.port), this.#target.hostname);
    const openAtMs = performance.now() + this.roundTripMs; // The handshake of TCP.
    for (const [from, to] of [
      [client, server],
      [server, client],
    ] as const) {
      this.#sockets.add(from.once("close", () => this.#sockets.delete(from)));
      const paced = (chunks: AsyncIterable<Buffer>) => this.#paced(chunks, openAtMs);
      pipeline(from, paced, new PassThrough({ objectMode: true }), arrived, to).catch(() => to.destroy());
    }
  }

  async *#paced(chunks: AsyncIterable<Buffer>, openAtMs: number): AsyncIterable<UnderWay> {
    for await (const chunk of chunks) {
      this.bytes += chunk.length;
      this.#bytesUntilDown -= chunk.length;
      if (this.#bytesUntilDown <= 0) this.close();
      const nowMs = performance.now();
      this.#freeAtMs = Math.max(this.#freeAtMs, nowMs) + (chunk.length * 8000) / this.bitsPerSecond;
      if (this.#freeAtMs > nowMs) await delay(this.#freeAtMs - nowMs);
      yield { chunk, arrivesAtMs: Math.max(openAtMs, this.#freeAtMs) + this.roundTripMs / 2 };
    }
  }
}

async function* arrived(sent: AsyncIterable<UnderWay>): AsyncIterable<Buffer> {
  for await (const { chunk, arrivesAtMs } of sent) {
    if (arrivesAtMs > performance.now()) await delay(arrivesAtMs - performance.now());
    yield chunk;
  }
}
