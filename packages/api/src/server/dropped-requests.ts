/**
 * Node's parser stops after a request that offers an upgrade, even if the server declines it, and drops the rest of that
 * packet. A client that had pipelined a request there would take the next response for that request's. Such a
 * connection is therefore closed after the offer's response, and the client repeats its request on a new one.
 *
 * Only the parser knows how much of a packet it has read. It is not documented, so tests cover both ways in which it
 * gets a packet.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { finished } from "node:stream";

/** The number of bytes that the parser has read. */
type Parsed = number | Error;

interface Parser {
  readonly constructor: { readonly kOnExecute: number; readonly prototype: Pick<Parser, "execute"> };
  /** The latest request. */
  readonly incoming: IncomingMessage | null;
  /** Parses a packet that JavaScript has read. */
  execute(packet: Buffer): Parsed;
  /** At `kOnExecute`, the callback for a packet that the parser has read by itself. */
  [callback: number]: (parsed: Parsed) => void;
  getCurrentBuffer(): Buffer;
}

/** The response to each declined offer that is still being read. */
const offers = new WeakMap<IncomingMessage, ServerResponse>();
/** These connections continue in the middle of a request, so the rest of their input is discarded. */
const broken = new WeakSet<Socket>();

export function closeAfterDroppedRequests(server: Pick<Server, "on">): void {
  server.on("request", (request, response) => {
    if (request.headers.upgrade !== undefined) offers.set(request, response);
  });
  server.on("connection", (socket) => {
    const { parser } = socket as Socket & { readonly parser: Parser };
    const onExecute = parser[parser.constructor.kOnExecute];
    parser[parser.constructor.kOnExecute] = (parsed) => {
      checkOffer(parser, parsed, () => parser.getCurrentBuffer());
      onExecute?.(parsed);
    };
    parser.execute = execute;
  });
}

/** Node reuses a parser for other connections, so this function must not refer to one. */
function execute(this: Parser & { readonly socket: Socket }, packet: Buffer): Parsed {
  if (broken.has(this.socket)) return packet.length;
  const parsed = this.constructor.prototype.execute.call(this, packet);
  checkOffer(this, parsed, () => packet);
  return parsed;
}

function checkOffer({ incoming: request }: Parser, parsed: Parsed, packet: () => Buffer): void {
  const response = request?.complete === true ? offers.get(request) : undefined;
  if (request === null || response === undefined) return;
  offers.delete(request);
  if (typeof parsed !== "number" || packet().subarray(parsed).toString("latin1").trim() === "") return;
  const { socket } = request;
  broken.add(socket);
  socket.on("data", () => undefined); // With a listener, the parser no longer reads by itself.
  response.shouldKeepAlive = false;
  finished(response, () => socket.destroySoon());
}
