/** Stands in for Consul's local agent: services register themselves here. A file keeps them, because they register only once. */
import { existsSync, readFileSync } from "node:fs";
import { foreignProblem, type Port, isSafeName, serveApi } from "@patina/api";
import { trustingFetch } from "@patina/api/client";
import { AppError, messageOf } from "@patina/base";
import { type CheckStatus, type Service } from "@patina/consul-protocol";
import { isLoopback, listenError, parseAddress, writeSecret } from "@patina/system";
import { type Registrations, registrationRoutes } from "./registration-routes.js";
import type { Listing, Registrar, Source } from "./registrar.js";

/** Further registrations get status 429. */
const SERVICES_MAX = 1000;

export interface ConsulAgentOptions {
  readonly address: string;
  /** The `[consul]` listener of an agent, which answers the catalog's routes. */
  readonly catalog: string | undefined;
  readonly file: string;
  readonly self: Parameters<typeof registrationRoutes>[1];
  readonly say: (text: string) => void;
}

export class ConsulAgent implements Source {
  readonly #options: ConsulAgentOptions;
  #services: readonly Service[];
  #onChanged = (): void => undefined;

  /** Throws `bad-request` and `config-invalid`. */
  constructor(options: ConsulAgentOptions) {
    const { address, file, catalog } = (this.#options = options);
    if (!isLoopback(parseAddress(address).host)) {
      throw new AppError(
        "bad-request",
        `--consul ${address}: other machines could register services without a credential`,
        { hint: "Use 127.0.0.1:8500." },
      );
    }
    if (catalog !== undefined && !/^https?:\/\//.test(catalog))
      throw new AppError("bad-request", `--consul-catalog ${catalog} is not a URL`);
    try {
      this.#services = existsSync(file) ? [...(JSON.parse(readFileSync(file, "utf8")) as Service[])] : [];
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
    app.on("GET", ["/v1/catalog/*", "/v1/health/*"], async ({ req }) => {
      if (catalog === undefined)
        throw new AppError("switched-off", "this registrar has no catalog", {
          hint: "Start it with --consul-catalog URL.",
        });
      const { pathname, search } = new URL(req.url);
      const headers = Object.entries(req.header()).filter(([name]) =>
        ["authorization", "x-consul-token"].includes(name),
      );
      const answer = await trustingFetch(new URL(pathname + search, catalog).href, { headers, signal: req.raw.signal });
      return new Response(await answer.text(), {
        status: answer.status,
        headers: [...answer.headers].filter(([name]) => /^(x-|content-type)/.test(name)),
      });
    });
    return serveApi(app, parseAddress(address)).catch((thrown: unknown) => {
      throw listenError(thrown as NodeJS.ErrnoException, "registrations", address);
    });
  }

  #registrations(registrar: Registrar): Registrations {
    return {
      list: () => this.#services,
      register: (service) => void this.#replace(service.id, [service]),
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
  #replace(id: string, by: readonly Service[]): boolean {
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
