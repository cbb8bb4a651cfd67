/**
 * Pings the WebSockets between members, and terminates those that stay silent. Once per _unit_ of time, normally a
 * second, it asks each socket's `KeepAlive` what is due. By default, a socket that awaits a response is pinged after
 * 3, 6 and 9 seconds of silence, and terminated after 12.
 */
import type { Socket } from "node:net";
import { WebSocket } from "ws";
import { everySeconds, type Stop } from "@patina/system";
import { KeepAlive, type KeepAliveLimits } from "./keep-alive.ts";

export interface PingLimits extends KeepAliveLimits {
  /** Calls `tick` once per unit of time, until it is stopped. */
  readonly eachUnit: (tick: () => void) => Stop;
}

export const defaultPings: PingLimits = {
  eachUnit: (tick) => everySeconds(1, tick),
  silentUnits: 3,
  unansweredMax: 3,
  idlePingsPerUnit: 1,
};

export class StreamPinger {
  readonly stop: Stop;
  readonly #keepAlives = new Map<WebSocket, KeepAlive>();
  /** The factor by which an overloaded host pings less often, and waits longer for the replies. */
  slowdown = 1;
  #unitsSincePingCheck = 0;

  constructor(limits: PingLimits) {
    this.stop = limits.eachUnit(() => this.#pingSilent(limits));
  }

  /** `transport` is the connection under the WebSocket. Its byte counts show whether anything is arriving. */
  add(socket: WebSocket, transport: Socket): void {
    this.#keepAlives.set(socket, new KeepAlive(transport));
  }

  remove(socket: WebSocket): void {
    this.#keepAlives.delete(socket);
  }

  #pingSilent(limits: KeepAliveLimits): void {
    if (++this.#unitsSincePingCheck < this.slowdown) return;
    this.#unitsSincePingCheck = 0;
    for (const [socket, keepAlive] of this.#keepAlives) {
      if (socket.readyState !== WebSocket.OPEN) continue;
      const due = keepAlive.tick(limits, this.#keepAlives.size);
      if (due === "close") socket.terminate();
      else if (due === "ping") socket.ping();
    }
  }
}
