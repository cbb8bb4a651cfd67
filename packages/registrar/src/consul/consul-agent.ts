/**
 * The server behind `patina register --consul`, which takes the place of a host's local Consul agent. Services register
 * themselves here with their existing Consul libraries, and the registrar writes them to Patina. The server requires no
 * credential, so it listens only on loopback.
 */
import { originOrHostProblem, type Port, isSafeName, serveApi } from "@patina/api";
import { AppError, messageOf } from "@patina/base";
import type { Self } from "@patina/consul-protocol";
import { isLoopback, listenError, parseAddress } from "@patina/system";
import type { HealthChecks } from "../checks/health.ts";
import type { Listing, Source } from "../listing.ts";
import type { StateLocation } from "../state-file.ts";
import type { CatalogRelay } from "./catalog-relay.ts";
import { registrationRoutes } from "./registration-routes.ts";
import { Registrations } from "./registrations.ts";
import type { Say } from "../say.ts";

export interface ConsulAgentOptions {
  readonly address: string;
  /** Answers every read that is not about this worker's registrations. */
  readonly catalog: CatalogRelay;
  /** Where the registrations are saved across restarts. */
  readonly place: StateLocation;
  /** How the server describes itself to clients, for example its node name and datacenter. */
  readonly self: Self;
  readonly say: Say;
}

export class ConsulAgent implements Source {
  readonly #options: ConsulAgentOptions;
  readonly #registrations: Registrations;

  /**
   * Throws `bad-request` if the address is not on loopback, and `config-invalid` if the saved registrations are
   * unreadable.
   */
  constructor(options: ConsulAgentOptions) {
    this.#options = options;
    const { address, place } = options;
    if (!isLoopback(parseAddress(address).host)) {
      throw new AppError(
        "bad-request",
        `--consul ${address}: other hosts could register services without a credential`,
        { hint: "Use 127.0.0.1:8500." },
      );
    }
    this.#registrations = new Registrations(place);
  }

  async list(): Promise<Listing> {
    return this.#registrations.listing();
  }

  /**
   * Starts the server. `wake` asks the registrar to write its rows, and `untilListed` waits briefly until it has done
   * so.
   */
  async serve(health: HealthChecks, wake: () => void, untilListed: () => Promise<void>): Promise<Port> {
    const { address, catalog, self, say } = this.#options;
    const registrations = this.#registrations;
    // Checks start at once, since a service may report its health in its very next request.
    const onChanged = (): void => {
      health.syncWithListing("consul", registrations.listing());
      wake();
    };
    onChanged();
    // Deregister a service that has been failing for longer than its check allows.
    health.onCriticalTooLong((id) => {
      try {
        if (registrations.deregister(id)) onChanged();
      } catch (thrown) {
        say(`${id} stays registered: ${messageOf(thrown)}`, "warning");
      }
    });
    const app = registrationRoutes({ registrations, health, self, onChanged, untilListed }, ({ req }) => {
      // Reject requests from web pages, which can reach loopback through a browser on this host. The argument `false`
      // lets clients other than browsers use any host name.
      const problem = originOrHostProblem(
        { host: req.header("host"), origin: req.header("origin"), userAgent: req.header("user-agent") },
        isSafeName,
        false,
      );
      if (problem !== undefined) throw new AppError("origin-refused", problem);
    });
    // All remaining reads, such as service lookups, are forwarded.
    app.get("/v1/*", async ({ req }) => {
      const { status, headers, body } = await catalog(req.raw);
      return new Response(body === "" ? null : body, { status, headers });
    });
    return serveApi(app, parseAddress(address)).catch((thrown: unknown) => {
      throw listenError(thrown as NodeJS.ErrnoException, "registrations", address);
    });
  }
}
