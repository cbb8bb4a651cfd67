/** Stands in for Consul's local agent: services register themselves here. A file keeps them, because they register only once. */
import { existsSync, readFileSync } from "node:fs";
import { foreignProblem, type Port, isSafeName, serveApi } from "@patina/api";
import { AppError, messageOf } from "@patina/base";
import type { CheckStatus } from "@patina/consul-protocol";
import { isLoopback, listenError, parseAddress, writeSecret } from "@patina/system";
import type { CatalogRelay } from "./catalog-relay.js";
import { type Registrations, registrationRoutes } from "./registration-routes.js";
import type { Found, Listing, Registrar, Source } from "./registrar.js";

/** Further registrations get status 429. */
const SERVICES_MAX = 1000;

export interface ConsulAgentOptions {
  readonly address: string;
  /** Answers every read that is not about this worker's registrations. */
  readonly catalog: CatalogRelay;
  readonly file: string;
  readonly self: Parameters<typeof registrationRoutes>[1];
  readonly say: (text: string) => void;
}

export class ConsulAgent implements Source {
  readonly #options: ConsulAgentOptions;
  #services: readonly Found[];
  #onChanged = (): void => undefined;

  /** Throws `bad-request` and `config-invalid`. */
  constructor(options: ConsulAgentOptions) {
    const { address, file } = (this.#options = options);
    if (!isLoopback(parseAddress(address).host)) {
      throw new AppError(
        "bad-request",
        `--consul ${address}: other machines could register services without a credential`,
        { hint: "Use 127.0.0.1:8500." },
      );
    }
    try {
      this.#services = existsSync(file) ? [...(JSON.parse(readFileSync(file, "utf8")) as Found[])] : [];
    } catch (cause) {
      throw new AppError("config-invalid", `${file}: ${messageOf(cause)}`, {
        cause,
        hint: "Delete it, and let the services register again.",
      });
    }
  }

  async list(): Promise<Listing> {
    return { services: this.#services, problems: [], isWhole: true };
  }

  giveUp(id: string): void {
    try {
      this.#replace(id, []);
    } catch (thrown) {
      this.#options.say(`${id} stays registered: ${messageOf(thrown)}`);
    }
  }

  async serve(registrar: Registrar): Promise<Port> {
    const { address, catalog, self } = this.#options;
    // Checks start at once, since a service may report its health in its very next request.
    this.#onChanged = () => (registrar.follow(this.#services), registrar.wake());
    this.#onChanged();
    const app = registrationRoutes(this.#registrations(registrar), self, ({ req }) => {
      const problem = foreignProblem(
        { host: req.header("host"), origin: req.header("origin"), userAgent: req.header("user-agent") },
        isSafeName,
        false,
      );
      if (problem !== undefined) throw new AppError("origin-refused", problem);
    });
    app.get("/v1/*", async ({ req }) => {
      const { status, headers, body } = await catalog(req.raw);
      return new Response(body === "" ? null : body, { status, headers });
    });
    return serveApi(app, parseAddress(address)).catch((thrown: unknown) => {
      throw listenError(thrown as NodeJS.ErrnoException, "registrations", address);
    });
  }

  #registrations(registrar: Registrar): Registrations {
    const find = (id: string): Found | undefined => this.#services.find((service) => service.id === id);
    return {
      list: () => this.#services,
      // As in Consul, a service that registers again stays in maintenance.
      register: (service) =>
        void this.#replace(service.id, [{ ...service, maintenance: find(service.id)?.maintenance }]),
      maintain: (id, maintenance) => {
        const service = find(id);
        return service !== undefined && this.#replace(id, [{ ...service, maintenance }]);
      },
      deregister: (id) => this.#replace(id, []),
      statusOf: (id, check) =>
        registrar.checks().find(({ service, running }) => service === id && running.check.id === check)?.running
          .status ?? "critical",
      report: (id, status: CheckStatus) => {
        const named = registrar.checks().filter(({ running: { check } }) => check.id === id && check.kind === "ttl");
        for (const { running } of named) running.report(status);
        return named.length > 0;
      },
    };
  }

  /** Returns whether the id was known. Nothing changes if the file cannot be written. */
  #replace(id: string, by: readonly Found[]): boolean {
    const others = this.#services.filter((service) => service.id !== id);
    const wasKnown = others.length < this.#services.length;
    if (others.length + by.length > SERVICES_MAX)
      throw new AppError("too-many", `this worker has ${SERVICES_MAX} services`);
    writeSecret(this.#options.file, JSON.stringify([...others, ...by])); // The headers of checks may have tokens.
    this.#services = [...others, ...by];
    this.#onChanged();
    return wasKnown;
  }
}
