/**
 * Opens the network connections for links, over which a router subscribes to apps in a region, or a worker subscribes
 * at a router. A connection is a WebSocket that carries lines of JSON. If the other agent refuses it, for example
 * because it accepts no more sockets, the connection closes with that reason, and the link tries another agent.
 */
import type { Socket } from "node:net";
import { socketOptions } from "@patina/api";
import { messageOf } from "@patina/base";
import type { AnyPart, Channel, ChannelEvents, Connect, WireReply, LinkRequest, RegionPart } from "@patina/view";
import { WebSocket } from "ws";
import { Frames } from "./frames.ts";
import { LINK_PATH } from "./link-socket.ts";

/** A larger message closes the link. */
const MESSAGE_BYTES_MAX = 256 << 20;

export const connectToRegions = (api: string, events: ChannelEvents<RegionPart>, region: string): Channel =>
  new SocketChannel(api, region, events);
export const connectToRouters: Connect<AnyPart> = (api, events) => new SocketChannel(api, "global", events);

class SocketChannel<Part> implements Channel {
  readonly #events: ChannelEvents<Part>;
  /**
   * Requests that wait for the handshake. The queue needs no limit, because the link closes a connection that does not
   * respond.
   */
  #queuedRequests: LinkRequest[] = [];
  #socket: WebSocket | undefined;
  /** Undefined until the handshake has finished. */
  #frames: Frames | undefined;
  #isClosed = false;

  constructor(api: string, cluster: string, events: ChannelEvents<Part>) {
    this.#events = events;
    this.#open(api, cluster).catch((thrown: unknown) => this.#fail(messageOf(thrown)));
  }

  send(request: LinkRequest): void {
    if (this.#frames === undefined) this.#queuedRequests.push(request);
    else this.#frames.add(JSON.stringify(request));
  }

  close(): void {
    this.#isClosed = true;
    if (this.#socket !== undefined) discard(this.#socket);
  }

  async #open(api: string, cluster: string): Promise<void> {
    const options = await socketOptions(api, cluster);
    if (this.#isClosed) return;
    const url = api.replace(/^http/, "ws").replace(/\/$/, "") + LINK_PATH;
    const socket = new WebSocket(url, { ...options, perMessageDeflate: false, maxPayload: MESSAGE_BYTES_MAX });
    this.#socket = socket;
    socket.on("error", (error) => this.#fail(`it does not answer: ${messageOf(error)}`));
    socket.on("close", () => this.#fail("it closed the connection"));
    socket.on("message", (data: Buffer) => this.#onMessage(data.toString()));
    let connection: Socket | undefined;
    socket.on("upgrade", (response) => (connection = response.socket));
    socket.on("open", () => {
      // On a slow link, one message may take many seconds, so every byte counts as a sign of life.
      connection?.on("data", () => (this.#isClosed ? undefined : this.#events.onBytes()));
      this.#frames = new Frames((text) => socket.send(text));
      for (const request of this.#queuedRequests.splice(0)) this.send(request);
    });
    socket.on("unexpected-response", (_request, response) => {
      const { statusCode = 0 } = response;
      void detailOf(response).then((why) => this.#fail(`it answered ${statusCode}${why}`));
    });
  }

  #onMessage(text: string): void {
    let replies: WireReply<Part>[];
    try {
      replies = JSON.parse(`[${text.replaceAll("\n", ",")}]`) as WireReply<Part>[];
    } catch {
      return this.#fail("it sent text that is not JSON");
    }
    if (replies.some((reply) => typeof reply !== "object" || reply === null))
      return this.#fail("it sent a message that is not a valid reply");
    for (const reply of replies) if (!this.#isClosed) this.#events.onReply(reply);
  }

  #fail(reason: string): void {
    if (this.#isClosed) return;
    this.close();
    this.#events.onClosed(reason);
  }
}

function discard(socket: WebSocket): void {
  socket.removeAllListeners();
  // Terminating a socket during its handshake emits an error, which still needs a listener.
  socket.on("error", () => undefined);
  socket.terminate();
}

/** Reads the reason from an error response, such as a rejected certificate. */
async function detailOf(response: AsyncIterable<Buffer>): Promise<string> {
  try {
    for await (const first of response) return `: ${(JSON.parse(first.toString()) as { detail: string }).detail}`;
  } catch {
    // The body has no readable reason, so only the status is reported.
  }
  return "";
}
