/**
 * Closes running API requests whose credential has expired or been revoked. A stream, such as a watch, can run for
 * days, so one check at its start is not enough. The access guard therefore passes each admitted request's response or
 * connection (its _handle_) to `watch`, and a timer rechecks the credential until the handle closes.
 *
 * Listening for revocations would not be enough, because an expiry causes no event.
 */
import type { Caller } from "../rights.ts";
import type { RequestHandle } from "./lease.ts";

/** A credential is checked this often while its request lasts. */
const CHECK_EVERY_MS = 500;

interface WatchedRequest {
  /** Returns why the credential has become invalid, or undefined while it is valid. */
  readonly whyEnded: Caller["whyEnded"];
  /** The connection is checked too, because a pipelined response gets no `close` event when its connection closes. */
  readonly socket: Pick<RequestHandle, "destroyed"> | undefined;
  /** Whether the last check found the credential invalid. */
  failedLastCheck: boolean;
}

interface WatcherOptions {
  /** True once this agent's own host is revoked. Every request is then closed. */
  readonly isAgentRevoked: () => boolean;
  readonly onRequestClosed: () => void;
}

export class CredentialWatcher {
  /** The limits on connections bound the size of this map. */
  readonly #watched = new Map<RequestHandle, WatchedRequest>();
  readonly #options: WatcherOptions;
  /** Stops when a check finds no request left. */
  #timer: NodeJS.Timeout | undefined;

  constructor(options: WatcherOptions) {
    this.#options = options;
  }

  watch(handle: RequestHandle, socket: WatchedRequest["socket"], whyEnded: WatchedRequest["whyEnded"]): void {
    if (this.#watched.has(handle)) return;
    this.#watched.set(handle, { whyEnded, socket, failedLastCheck: false });
    handle.once("close", () => this.#watched.delete(handle));
    this.#timer ??= setInterval(() => this.#checkAll(), CHECK_EVERY_MS).unref();
  }

  #checkAll(): void {
    for (const [handle, watched] of this.#watched) {
      if (handle.destroyed || watched.socket?.destroyed === true) this.#watched.delete(handle);
      else this.#closeIfInvalid(handle, watched);
    }
    if (this.#watched.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /**
   * A request is closed only at the second failed check, so that a request which revokes its own token still gets its
   * response.
   */
  #closeIfInvalid(handle: RequestHandle, watched: WatchedRequest): void {
    const isInvalid = this.#options.isAgentRevoked() || watched.whyEnded?.() !== undefined;
    const hasFailedTwice = isInvalid && watched.failedLastCheck;
    watched.failedLastCheck = isInvalid;
    if (!hasFailedTwice) return;
    this.#watched.delete(handle);
    handle.destroy();
    this.#options.onRequestClosed();
  }
}
