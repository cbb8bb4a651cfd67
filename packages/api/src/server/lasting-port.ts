/**
 * A port that stays open while the process replaces its agent. Each agent brings its own `Service`, and the port goes
 * through `open`, `hold` and `release` for it. HTTP connections survive that. The connections of other protocols hold
 * a session with one agent, so they end with it, and only new ones wait.
 */
import type { Socket } from "node:net";
import { Gate } from "./gate.ts";
import { type ListenAt, openPort, type Port, type PortOptions, type Protocol } from "./port.ts";
import { RequestGate, type RequestKind, type RequestProtocol } from "./request-gate.ts";

/** What one agent serves on a port. All agents of a process bring the same kind of service to the same port. */
export type Service = Protocol | RequestProtocol;

export interface LastingPort extends Port {
  /** Passes the waiting clients, and all later ones, to this service. */
  open(service: Service): void;
  /** While this is set, a write waits before it reaches the service. */
  holdWrites(holds: boolean): void;
  /** Makes new clients wait. */
  hold(): void;
  /** Returns a function that tells whether the requests of these kinds that are running now have all been answered. */
  watchRunning(kinds: readonly RequestKind[]): () => boolean;
  /** Closes a service, and disconnects the clients that it still has. */
  release(service: Service): void;
}

type Switching = Omit<LastingPort, keyof Port>;

/** Clients wait until `open` is called. Rejects with Node's error when the address cannot be used. */
export async function openLastingPort(at: ListenAt, first: Service, options: PortOptions = {}): Promise<LastingPort> {
  const switching = "handler" in first ? new Requests(first) : new Sessions(first);
  return combine(await openPort(at, switching.protocol, options), switching);
}

/** A function of its own, so that the result does not keep the first agent's service in memory. */
function combine(port: Port, switching: Switching): LastingPort {
  return {
    ...port,
    open: (service) => switching.open(service),
    holdWrites: (holds) => switching.holdWrites(holds),
    hold: () => switching.hold(),
    watchRunning: (kinds) => switching.watchRunning(kinds),
    release: (service) => switching.release(service),
  };
}

class Requests implements Switching {
  readonly protocol: Protocol;
  readonly #gate: RequestGate;
  #service: RequestProtocol | undefined;

  constructor(first: RequestProtocol) {
    this.#gate = new RequestGate(first);
    const server = first.createServer(this.#gate);
    const close = (): void => {
      this.#gate.close();
      this.#service?.handler.close?.();
      server.close?.();
    };
    this.protocol = { ...server, close };
  }

  open(service: RequestProtocol): void {
    this.#service = service;
    this.#gate.open(service.handler);
  }

  holdWrites(holds: boolean): void {
    this.#gate.holdWrites(holds);
  }

  hold(): void {
    this.#gate.hold();
  }

  watchRunning(kinds: readonly RequestKind[]): () => boolean {
    return this.#gate.watchRunning(kinds);
  }

  release(service: RequestProtocol): void {
    service.handler.close?.();
    if (service !== this.#service) return;
    this.#service = undefined;
    this.#gate.hold();
    this.#gate.cutRunning();
  }
}

class Sessions implements Switching {
  readonly protocol: Protocol;
  readonly #gate = new Gate<Protocol>();
  /** The connections of `#service`. */
  readonly #sockets = new Set<Socket>();
  readonly #closed = new WeakSet<Protocol>();
  #service: Protocol | undefined;

  constructor({ onConnection: _onConnection, close: _close, ...settings }: Protocol) {
    this.protocol = {
      ...settings,
      admit: (socket, proceed) => this.#admit(socket, proceed),
      onConnection: (socket, startTls) => this.#service?.onConnection(socket, startTls),
      close: () => {
        this.#gate.close();
        if (this.#service !== undefined) this.#closeOnce(this.#service);
      },
    };
  }

  open(service: Protocol): void {
    this.#service = service;
    this.#gate.open(service);
  }

  holdWrites(): void {}

  hold(): void {
    this.#gate.hold();
  }

  watchRunning(): () => boolean {
    return () => true;
  }

  release(service: Protocol): void {
    this.#closeOnce(service);
    if (service !== this.#service) return;
    this.#service = undefined;
    this.#gate.hold();
    for (const socket of this.#sockets) socket.destroy();
  }

  #closeOnce(service: Protocol): void {
    if (!this.#closed.has(service)) service.close?.();
    this.#closed.add(service);
  }

  #admit(socket: Socket, proceed: () => void): void {
    const serve = (): void => {
      this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket)));
      proceed();
    };
    if (this.#gate.agent === undefined)
      this.#gate.wait({ connection: socket, isWrite: false, serve, refuse: () => void socket.destroy() });
    else serve();
  }
}
