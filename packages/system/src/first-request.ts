/**
 * Lets Node's HTTP client take over a connection that is already open. Recent releases of Node.js fail a request with
 * "socket hang up" if its socket has unread bytes, which on a reused connection could be taken for the response. A new
 * connection often has harmless ones, such as the server's TLS handshake or session tickets.
 */
import type { Socket } from "node:net";

interface WithHandle {
  readonly _handle?: { hasPendingRead?: () => boolean } | null;
}

/** Skips that check for the socket's first request only. Node has no option for this, so it masks the check's method. */
export function forFirstRequest<T extends Socket>(socket: T): T {
  const { _handle: handle } = socket as WithHandle;
  if (handle?.hasPendingRead === undefined) return socket;
  handle.hasPendingRead = () => {
    delete handle.hasPendingRead;
    return false;
  };
  return socket;
}
