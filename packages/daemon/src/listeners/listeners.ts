/** Opens the listeners of an agent, each with the member's certificate and the API's access rules. */
import { type Certificate, type Guard, openPort, type Protocol } from "@patina/api";
import type { Credentials } from "@patina/security";
import { type Closing, listenError, parseAddress } from "@patina/system";
import type { AccessParts } from "../access/access.js";
import { type ListenerAccess, ListenerAuth } from "./listener-auth.js";

export interface Listener extends ListenerAccess {
  /** For errors and the log; usually the key in the configuration. */
  readonly name: string;
  /** The protocol asks `auth` before it answers a request. */
  readonly protocol: (auth: ListenerAuth) => Protocol;
  /** The socket's permissions are its only guard. */
  readonly hasNoCallers?: true;
}

interface ListenersParts extends Omit<AccessParts, "driver" | "node"> {
  readonly guard: Guard;
  readonly closing: Closing;
}

export class Listeners {
  readonly #parts: ListenersParts;
  readonly #faults: string[] = [];

  constructor(parts: ListenersParts) {
    this.#parts = parts;
  }

  get fault(): string | undefined {
    return this.#faults.length === 0 ? undefined : this.#faults.join("; ");
  }

  /** Throws `port-in-use` and `config-invalid`. */
  async listen(listener: Listener): Promise<void> {
    const { config, guard, metrics, security, log, closing } = this.#parts;
    const { name, address } = listener;
    const at = address.startsWith("/") ? { path: address } : parseAddress(address);
    const auth = new ListenerAuth(
      { api: config.api, guard, onRefused: (code) => metrics.onApiRefused(code) },
      listener,
    );
    const port = await openPort(at, listener.protocol(auth), {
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
