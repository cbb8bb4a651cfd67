/**
 * Opens the TCP ports and Unix sockets on which an agent serves clients, for the HTTP API and for optional features.
 * Every listener gets the API's access rules and the member's TLS certificate, including later renewals, and is closed
 * when the agent stops.
 */
import { type Certificate, type Guard, openPort, type Protocol } from "@patina/api";
import type { Credentials } from "@patina/security";
import { type CleanupStack, listenError, parseAddress } from "@patina/system";
import type { AccessParts } from "../access/access.ts";
import { type ListenerAccess, ListenerAuth } from "./listener-auth.ts";

export interface Listener extends ListenerAccess {
  /** The listener's name in errors and log lines, which is usually its configuration key. */
  readonly name: string;
  /** Creates the handler of connections, which must check each request with `auth` before it responds. */
  readonly protocol: (auth: ListenerAuth) => Protocol;
  /** Set if the protocol does not identify its callers, so that only the socket's file permissions protect it. */
  readonly hasNoCallers?: true;
}

interface ListenersParts extends Omit<AccessParts, "driver" | "node"> {
  readonly guard: Guard;
  readonly closing: CleanupStack;
}

export class Listeners {
  readonly #parts: ListenersParts;
  readonly #faults: string[] = [];

  constructor(parts: ListenersParts) {
    this.#parts = parts;
  }

  /**
   * The text of the finding `open-listener`, which names the listeners that other hosts can use without a credential.
   */
  get fault(): string | undefined {
    return this.#faults.length === 0 ? undefined : this.#faults.join("; ");
  }

  /** Throws `port-in-use` and `config-invalid`. */
  async listen(listener: Listener): Promise<void> {
    const { config, guard, metrics, security, log, closing } = this.#parts;
    const { name, address } = listener;
    const listenAt = address.startsWith("/") ? { path: address } : parseAddress(address);
    const auth = new ListenerAuth(
      { api: config.api, guard, onRefused: (code) => metrics.onApiRefused(code) },
      listener,
    );
    const port = await openPort(listenAt, listener.protocol(auth), {
      // If callers are identified, the limit on connections is divided fairly among them.
      isShared: listener.hasNoCallers !== true,
      certificate: security && certificateOf(security.credentials),
      onError: ({ message }) => log.warn({ key: name, error: message }, "a listener could not accept a connection"),
    }).catch((thrown: unknown) => {
      throw listenError(thrown as NodeJS.ErrnoException, name, address);
    });
    closing.add(async () => port.close());
    security?.follow((credentials) => port.renew(certificateOf(credentials)));
    if (auth.fault !== undefined) this.#faults.push(auth.fault);
    log.info({ key: name, address }, "listening");
  }
}

function certificateOf({ certificate, key, ca }: Credentials): Certificate {
  return { cert: certificate, key, ca };
}
