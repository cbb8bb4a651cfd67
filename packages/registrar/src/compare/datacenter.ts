/**
 * Reads one Consul datacenter for `patina consul compare`. Besides forwarding reads, it looks for features that Patina
 * lacks, such as prepared queries and namespaces. It also tracks which lists Consul's ACLs may have filtered, because a
 * comparison of incomplete lists proves nothing.
 */
import { z } from "zod";
import { ANY_NAME, type ConsulApi, type Reply } from "../follow/consul-api.ts";
import type { Difference } from "./differences.ts";
import {
  hiddenListDifference,
  type Listable,
  nonDefaultScopeDifferences,
  preparedQueries,
  queryShape,
} from "./unsupported.ts";

const spacesShape = z.array(z.object({ Name: z.string() }));
const permissionsShape = z.array(z.object({ Allow: z.boolean() }));

export class Datacenter {
  readonly #consul: ConsulApi;
  readonly #query: string;
  readonly #hidden = new Set<Listable>();

  constructor(consul: ConsulApi, name: string) {
    this.#consul = consul;
    this.#query = `?dc=${encodeURIComponent(name)}`;
  }

  /** Reads one path. If Consul says that ACLs have filtered the response, the list `what` is recorded as hidden. */
  readonly read = async <T>(path: string, shape: z.ZodType<T>, what?: Listable): Promise<T> =>
    this.#consul.parseReplyOrThrow(await this.#ask(path, what), shape);

  /**
   * Returns the unsupported features and the hidden lists, so call it after all other reads. Without `wanted`, it
   * covers all services.
   */
  async unsupported(wanted: ReadonlySet<string> | undefined): Promise<Difference[]> {
    await this.#checkPermissions();
    return [
      ...preparedQueries(await this.#list("/v1/query", z.array(queryShape), "queries"), wanted),
      ...nonDefaultScopeDifferences("namespace", await this.#list("/v1/namespaces", spacesShape, "namespaces")),
      ...nonDefaultScopeDifferences("partition", await this.#list("/v1/partitions", spacesShape, "partitions")),
      ...[...this.#hidden].map(hiddenListDifference),
    ];
  }

  /**
   * Asks Consul for the token's permissions. Older versions never say that they have filtered a list, and newer ones do
   * not tell a caller that has no token.
   */
  async #checkPermissions(): Promise<void> {
    const question = ["node", "query"].map((Resource) => ({ Resource, Segment: ANY_NAME, Access: "read" }));
    const reply = await this.#consul.ask(`/v1/internal/acl/authorize${this.#query}`, question);
    if (reply.body.includes("ACL support disabled")) return;
    // If Consul does not answer the question, neither permission is confirmed, so both lists count as hidden.
    const [nodes, queries] = reply.status === 200 ? this.#consul.parseReplyOrThrow(reply, permissionsShape) : [];
    if (nodes?.Allow !== true) this.#hidden.add("nodes");
    if (queries?.Allow !== true) this.#hidden.add("queries");
  }

  /**
   * Treats a missing or forbidden route as an empty list. Only Consul Enterprise has the routes for namespaces and
   * partitions.
   */
  async #list<T>(path: string, shape: z.ZodType<T[]>, what: Listable): Promise<T[]> {
    const reply = await this.#ask(path, what);
    return [403, 404].includes(reply.status) ? [] : this.#consul.parseReplyOrThrow(reply, shape);
  }

  async #ask(path: string, what: Listable | undefined): Promise<Reply> {
    const reply = await this.#consul.ask(path + this.#query);
    if (what !== undefined && (reply.isFiltered || reply.status === 403)) this.#hidden.add(what);
    return reply;
  }
}
