/**
 * Connects an HTTP server, which lasts as long as its port, to the handler of the agent that is serving. A connection
 * therefore survives a change of agents, and its next request goes to the new one.
 */
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { AppError } from "@patina/base";
import { type Connection, Gate } from "./gate.ts";
import type { Protocol } from "./port.ts";
import { refuse } from "./refusal.ts";

/** What HTTP/1.1 and HTTP/2 have in common. In HTTP/2, `socket` stands for the request's stream. */
interface Request {
  readonly socket: Connection;
}

interface Response {
  readonly writableEnded: boolean;
  destroy(error: Error): unknown;
  once(event: "close", listener: () => void): unknown;
}

/** A `write` is one that a switching agent would refuse. An `endless` response lasts until its client disconnects. */
export type RequestKind = "write" | "endless" | "ordinary";

/** One agent's side of an HTTP port. It gets only the kinds of request that its own protocol's server produces. */
export interface RequestHandler {
  onRequest(request: Request, response: Response): void;
  onUpgrade?(request: IncomingMessage, stream: Socket, head: Buffer): void;
  /** Is called only around a switch, so it need not be fast. */
  kindOf(request: Request): RequestKind;
  /** Ends the connections that `onUpgrade` has taken. */
  close?(): void;
}

/** A protocol whose connections carry independent requests. */
export interface RequestProtocol {
  readonly handler: RequestHandler;
  /** Creates the port's server. Only the first agent's is used, so it must not refer to that agent. */
  readonly createServer: (gate: RequestGate) => Protocol;
  /** Responds to a request for which no agent has come in time. It must not refer to the agent either. */
  refuse(this: void, request: Request, response: Response, error: AppError): void;
}

export class RequestGate {
  readonly #gate = new Gate<RequestHandler>();
  readonly #refuse: RequestProtocol["refuse"];
  /** The unfinished requests. A pipelined response gets no `close` event, so they are grouped by connection. */
  readonly #running = new Map<Connection, Map<Response, Request>>();
  /** The latest agent's handler, which still classifies requests after that agent has stopped. */
  #latest: RequestHandler;
  #holdsWrites = false;

  constructor({ handler, refuse: refuseRequest }: RequestProtocol) {
    this.#latest = handler;
    this.#refuse = refuseRequest;
  }

  onRequest(request: Request, response: Response): void {
    const { agent } = this.#gate;
    if (agent !== undefined && !this.#holdsWrites) return this.#run(agent, request, response);
    const isWrite = this.#latest.kindOf(request) === "write";
    if (agent !== undefined && !isWrite) return this.#run(agent, request, response);
    this.#gate.wait({
      connection: request.socket,
      isWrite,
      serve: (handler) => this.#run(handler, request, response),
      refuse: (error) => this.#refuse(request, response, error),
    });
  }

  onUpgrade(request: IncomingMessage, stream: Socket, head: Buffer): void {
    const serve = (handler: RequestHandler): void => handler.onUpgrade?.(request, stream, head);
    if (this.#gate.agent !== undefined) return serve(this.#gate.agent);
    this.#gate.wait({ connection: stream, isWrite: false, serve, refuse: (error) => void refuse(error, stream) });
  }

  open(handler: RequestHandler): void {
    this.#latest = handler;
    this.#gate.open(handler);
  }

  holdWrites(holds: boolean): void {
    this.#holdsWrites = holds;
    if (!holds && this.#gate.agent !== undefined) this.#gate.endWaits();
  }

  hold(): void {
    this.#gate.hold();
  }

  /** Returns a function that tells whether the requests of these kinds that are running now have all been answered. */
  watchRunning(kinds: readonly RequestKind[]): () => boolean {
    let open = this.#unanswered().filter(([, request]) => kinds.includes(this.#latest.kindOf(request)));
    return () => {
      open = open.filter(([response, request]) => !response.writableEnded && this.#isRunning(request, response));
      return open.length === 0;
    };
  }

  /** Breaks off every unanswered request. The error keeps an HTTP/2 stream from looking complete. */
  cutRunning(): void {
    for (const [response] of this.#unanswered()) response.destroy(new Error("the agent has stopped"));
    for (const requests of this.#running.values()) requests.clear();
  }

  close(): void {
    this.#gate.close();
  }

  #unanswered(): [Response, Request][] {
    return [...this.#running.values()].flatMap((requests) => [...requests]).filter(([it]) => !it.writableEnded);
  }

  #isRunning({ socket }: Request, response: Response): boolean {
    return this.#running.get(socket)?.has(response) === true;
  }

  #run(handler: RequestHandler, request: Request, response: Response): void {
    const { socket } = request;
    handler.onRequest(request, response);
    // Most lookups are answered by now, and cost nothing more.
    if (response.writableEnded || socket.destroyed) return;
    const requests = this.#running.get(socket) ?? this.#observe(socket);
    requests.set(response, request);
    response.once("close", () => requests.delete(response));
  }

  #observe(connection: Connection): Map<Response, Request> {
    const requests = new Map<Response, Request>();
    this.#running.set(connection, requests);
    connection.once("close", () => this.#running.delete(connection));
    return requests;
  }
}
