/** Speaks to an agent as Corrosion's clients do: HTTP/2 without TLS, and frames on the admin socket. */
import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect, type IncomingHttpHeaders } from "node:http2";
import { connect as connectTo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import type { WholeAgent } from "@patina/daemon/testing";
import { Follower } from "@patina/queries/testing";
import { urlOf } from "./corrosion-agent.ts";

export interface Asked {
  readonly method?: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly stream: ClientHttp2Stream;
  readonly closed: Promise<unknown>;
  /** What has arrived so far. */
  text: string;
}

export class CorrosionClient {
  readonly #agent: WholeAgent;
  readonly #session: ClientHttp2Session;

  constructor(agent: WholeAgent) {
    this.#agent = agent;
    this.#session = connect(urlOf(agent)).on("error", () => undefined); // Its requests fail, too.
  }

  /** Resolves with the head of the answer. */
  async open({ method = "POST", path, headers: given, body }: Asked): Promise<Answer> {
    const stream = this.#session.request({
      ":method": method,
      ":path": path,
      "content-type": "application/json",
      ...given,
    });
    const closed = new Promise((resolve) => stream.on("error", resolve).on("close", resolve));
    const [headers] = (await once(stream.end(body), "response")) as [IncomingHttpHeaders];
    const answer = { status: Number(headers[":status"]), headers, stream, closed, text: "" };
    stream.setEncoding("utf8").on("data", (piece: string) => (answer.text += piece));
    return answer;
  }

  /** Resolves with the whole answer. */
  async post(path: string, body: unknown): Promise<Answer> {
    const answer = await this.open({ path, body: JSON.stringify(body) });
    await answer.closed;
    return answer;
  }

  async follow(asked: Asked, follower = new Follower()): Promise<Answer & { readonly follower: Follower }> {
    const answer = await this.open(asked);
    follower.take(answer.text);
    answer.stream.on("data", (piece: string) => follower.take(piece));
    return Object.assign(answer, { follower });
  }

  /** Sends a command, or any bytes, and returns all frames of the answer. */
  async admin(command: unknown): Promise<unknown[]> {
    const frame = Buffer.from(`    ${JSON.stringify(command)}`);
    frame.writeUInt32BE(frame.length - 4);
    const bytes = await buffer(
      connectTo(join(this.#agent.dir, "admin.sock")).end(Buffer.isBuffer(command) ? command : frame),
    );
    const frames: unknown[] = [];
    for (let at = 0; at < bytes.length;)
      frames.push(JSON.parse(bytes.toString("utf8", at + 4, (at += 4 + bytes.readUInt32BE(at)))));
    return frames;
  }

  /** Waits for a round trip through the live queries' thread and through this connection, behind what they have to send now. */
  async flush(): Promise<void> {
    await this.admin({ Subs: "List" });
    await new Promise((resolve) => this.#session.ping(resolve));
  }

  close(): void {
    this.#session.destroy();
  }
}
