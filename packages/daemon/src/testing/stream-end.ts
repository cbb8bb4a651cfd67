/** One end of streams on a real socket, with a log of its events. */
import { type Credentials, MemberTls } from "@patina/security";
import type { PingLimits } from "../io/stream-pinger.ts";
import { type StreamEvents, Streams } from "../io/streams.ts";

export class End {
  static readonly #open: End[] = [];
  readonly told: string[] = [];
  readonly #streams: Streams;
  readonly address: string;
  #dialed = 0;

  private constructor(streams: Streams, told: string[], address: string) {
    this.#streams = streams;
    this.told = told;
    this.address = address;
  }

  static async open(credentials?: Credentials, pings?: PingLimits, handlers?: Partial<StreamEvents>): Promise<End> {
    const told: string[] = [];
    for (let port = 24_000 + (process.pid % 500) * 8; ; port++) {
      const address = `127.0.0.1:${port}`;
      const events = {
        onOpened: (stream: string, direction: string, node = "0") => {
          told.push(`${direction} opened by ${node.slice(-1)}`);
          if (direction === "in") streams.send(stream, Buffer.from("hello"));
        },
        onFrame: (_stream: string, bytes: Uint8Array) => told.push(`frame ${Buffer.from(bytes).toString()}`),
        onFlushed: () => undefined,
        onClosed: () => told.push("closed"),
        onRefused: (_from: string, reason: string) => told.push(`refused: ${reason}`),
        ...handlers,
      };
      let streams: Streams;
      try {
        streams = await Streams.open(address, events, credentials && new MemberTls(credentials, []), pings);
      } catch {
        continue; // The port is taken.
      }
      const end = new End(streams, told, address);
      End.#open.push(end);
      return end;
    }
  }

  static async stopAll(): Promise<void> {
    for (const end of End.#open.splice(0)) await end.stop();
  }

  dial(to: { readonly address: string }, node: string): void {
    this.#streams.dial(`out-${++this.#dialed}`, node, to.address);
  }

  send(text: string): void {
    this.#streams.send(`out-${this.#dialed}`, Buffer.from(text));
  }

  hangUp(): void {
    this.#streams.close(`out-${this.#dialed}`);
  }

  slowDown(factor: number): void {
    this.#streams.slowdown = factor;
  }

  revoke(node: string): void {
    this.#streams.blockRevokedMembers([node]);
  }

  replace(credentials: Credentials): void {
    this.#streams.replaceCredentials(credentials);
  }

  async stop(): Promise<void> {
    await this.#streams.stop();
  }
}
