/** Reads one datacenter of Consul, including what it has besides instances, and keeps track of what its ACLs hide. */
import { z } from "zod";
import { ANY_NAME, type ConsulApi, type Reply } from "../follow/consul-api.js";
import type { Difference } from "./differences.js";
import { hidden, type Listable, otherSpaces, preparedQueries, queryShape } from "./unsupported.js";

const spacesShape = z.array(z.object({ Name: z.string() }));
const rightsShape = z.array(z.object({ Allow: z.boolean() }));

export class Datacenter {
  readonly #consul: ConsulApi;
  readonly #query: string;
  readonly #hidden = new Set<Listable>();

  constructor(consul: ConsulApi, name: string) {
    this.#consul = consul;
    this.#query = `?dc=${encodeURIComponent(name)}`;
  }

  /** If Consul says that it has filtered the answer, `what` counts as hidden. */
  readonly read = async <T>(path: string, shape: z.ZodType<T>, what?: Listable): Promise<T> =>
    this.#consul.documentIn(await this.#ask(path, what), shape);

  /** Call it after the other reads. Without `wanted`, it covers all services. */
  async unsupported(wanted: ReadonlySet<string> | undefined): Promise<Difference[]> {
    await this.#checkRights();
    return [
      ...preparedQueries(await this.#list("/v1/query", z.array(queryShape), "queries"), wanted),
      ...otherSpaces("namespace", await this.#list("/v1/namespaces", spacesShape, "namespaces")),
      ...otherSpaces("partition", await this.#list("/v1/partitions", spacesShape, "partitions")),
      ...[...this.#hidden].map(hidden),
    ];
  }

  /** Older versions never say that they have filtered a list, and newer ones do not tell a caller without a token. */
  async #checkRights(): Promise<void> {
    const question = ["node", "query"].map((Resource) => ({ Resource, Segment: ANY_NAME, Access: "read" }));
    const reply = await this.#consul.ask(`/v1/internal/acl/authorize${this.#query}`, question);
    if (reply.body.includes("ACL support disabled")) return;
    const [nodes, queries] = reply.status === 200 ? this.#consul.documentIn(reply, rightsShape) : [];
    if (nodes?.Allow !== true) this.#hidden.add("nodes");
    if (queries?.Allow !== true) this.#hidden.add("queries");
  }

  /** Only Consul Enterprise has the routes for namespaces and partitions. */
  async #list<T>(path: string, shape: z.ZodType<T[]>, what: Listable): Promise<T[]> {
    const reply = await this.#ask(path, what);
    return [403, 404].includes(reply.status) ? [] : this.#consul.documentIn(reply, shape);
  }

  async #ask(path: string, what: Listable | undefined): Promise<Reply> {
    const reply = await this.#consul.ask(path + this.#query);
    if (what !== undefined && (reply.isFiltered || reply.status === 403)) this.#hidden.add(what);
    return reply;
  }
}
