/**
 * Applies a listener's connection limit to its sockets. A _slot_ is one of the listener's limited connections, and is
 * counted against one caller. The caller is known only once it has sent a request, so a socket gets its slot in two
 * steps:
 *
 * 1. The listener accepts the socket, and calls `registerConnection`. The socket is now _waiting_.
 * 2. The access guard admits a request on the socket, and calls `claimSlot` with the caller's key (`share`).
 *
 * If the listener is full, either step may close another socket to make room. `ConnectionSlots` chooses which.
 */
import type { Socket } from "node:net";
import type { ConnectionSlots } from "./connection-slots.ts";

/**
 * The waiting connections of all listeners. They are keyed by their addresses, because TLS and HTTP/2 wrap the socket,
 * so a request does not see the object that was accepted.
 */
const waiting = new Map<string | Socket, { readonly slots: ConnectionSlots<Socket>; readonly socket: Socket }>();
/** The sockets that already have a slot, in the wrapped form that requests see. */
const admitted = new WeakSet<Socket>();

/** A socket without a remote address, such as a Unix socket, is its own key. */
function connectionKey(socket: Socket): string | Socket {
  const { localAddress, localPort, remoteAddress, remotePort } = socket;
  return remoteAddress === undefined ? socket : `${localAddress} ${localPort} ${remoteAddress} ${remotePort}`;
}

/** Registers a newly accepted socket as waiting. If too many are waiting, the oldest is closed. */
export function registerConnection(slots: ConnectionSlots<Socket>, socket: Socket): void {
  const key = connectionKey(socket);
  waiting.set(key, { slots, socket });
  socket.once("close", () => {
    slots.close(socket);
    if (waiting.get(key)?.socket === socket) waiting.delete(key);
  });
  slots.open(socket)?.destroy();
}

/** Claims a slot for the connection of an admitted request. Returns false if the listener has no slot for it. */
export function claimSlot(wrapped: Socket, share: string): boolean {
  if (admitted.has(wrapped)) return true;
  const key = connectionKey(wrapped);
  const registered = waiting.get(key);
  // A socket that was never registered is admitted without a slot.
  if (registered !== undefined) {
    const socketToClose = registered.slots.admit(registered.socket, share);
    if (socketToClose === registered.socket) return false;
    socketToClose?.destroy();
  }
  waiting.delete(key);
  admitted.add(wrapped);
  return true;
}
