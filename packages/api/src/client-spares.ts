/**
 * Keeps a connection that opened only after its request was aborted, for the next request to the same server. If
 * connecting takes 300 ms and requests time out after 200 ms, no request would otherwise ever get a connection. Each
 * server has at most one such _spare_, which does not keep the process running.
 */
import type { Socket } from "node:net";

export class SpareConnections {
  readonly #byServer = new Map<string, Socket>();
  readonly #closeAfterMs: number;

  constructor(closeAfterMs: number) {
    this.#closeAfterMs = closeAfterMs;
  }

  keep(serverKey: string, socket: Socket): void {
    this.#byServer.get(serverKey)?.destroy();
    this.#byServer.set(serverKey, socket);
    const isStillSpare = (): boolean => this.#byServer.get(serverKey) === socket;
    socket.once("close", () => {
      if (isStillSpare()) this.#byServer.delete(serverKey);
    });
    socket.unref().setTimeout(this.#closeAfterMs, () => {
      if (isStillSpare()) socket.destroy();
    });
  }

  /** Removes the server's spare, and returns it without its timeout if it is still open. */
  take(serverKey: string): Socket | undefined {
    const socket = this.#byServer.get(serverKey);
    this.#byServer.delete(serverKey);
    return socket?.readyState === "open" ? socket.ref().setTimeout(0) : undefined;
  }
}
