/**
 * The schema of the configuration that regional agents and routers have in common. Each tier extends it with its own
 * sections. Every key is declared with its validation, its default and a description for the configuration reference.
 */
import { ACCESS_MODES, LEVELS } from "@patina/api";
import { defaultEndpointRules } from "@patina/endpoints";
import { isAddress } from "@patina/membership";
import { checkpointConfigSchema } from "@patina/backup";
import { z } from "zod";

export const addressSchema = z.string().regex(/^(\[[^\]]+\]|[^:]+):\d{1,5}$/, "must be host:port");
/** Addresses that mean "all interfaces": other hosts cannot dial them. */
const WILDCARD = /^([0.]+|\[[0:.]+\]|\*):/;
/** An address that other members can dial. */
const reachableAddress = addressSchema.refine(isAddress, {
  error:
    "must be host:port as others can reach it: a name, an IPv4 address or an IPv6 address in brackets, and a port from 1 to 65535",
});
const TO_ADVERTISE =
  "must be set: the agent listens on every address of this host, and others need to know which one to use";
/** The advertised URL of an API. Its length is limited because it is sent to other members in small UDP datagrams. */
const url = z
  .url({ protocol: /^https?$/, error: "must be an http:// or https:// URL" })
  .regex(/^[\x20-\x7e]{1,256}$/, "must have at most 256 characters, all of them ASCII");

const file = z.string().min(1);

const gossipKeys = z.strictObject({
  address: addressSchema.describe("Listens for members at this `HOST:PORT`, with UDP and TCP."),
  advertise: reachableAddress
    .optional()
    .describe("The `HOST:PORT` that other members dial. Default: `gossip.address`, unless that is a wildcard."),
  seeds: z
    .array(reachableAddress)
    .default([])
    .describe("Members to join through, as `HOST:PORT`. Three are enough, and this agent may be among them."),
  tls: z
    .strictObject({
      ca: file.describe(
        "A PEM file with the cluster's CA certificates. Reloaded when it changes, as are `cert` and `key`.",
      ),
      cert: file.describe("A PEM file with this node's certificate. Never use it on a second host."),
      key: file.describe("A PEM file with the certificate's private key, readable only by the agent's user or group."),
    })
    .optional()
    .describe(
      "Secures the streams between members. Needed together with `gossip.keyring`, unless `gossip.insecure` is set.",
    ),
  keyring: file
    .optional()
    .describe(
      "A file with the keys that encrypt datagrams, which must be the same on every member. Reloaded when it changes.",
    ),
  insecure: z
    .boolean()
    .default(false)
    .describe("Uses plaintext without authentication between members, on loopback only."),
  insecure_force: z
    .boolean()
    .default(false)
    .describe("Allows plaintext on addresses other than loopback. Use it only if something else protects the network."),
});

const gossip = gossipKeys.superRefine(({ address: listening, advertise, tls, keyring, insecure }, context) => {
  const addIssue = (key: string, message: string): void => {
    context.addIssue({ code: "custom", path: [key], message });
  };
  const advertisesListenAddress = advertise === undefined && !WILDCARD.test(listening);
  if (advertisesListenAddress && !isAddress(listening))
    addIssue("advertise", `must be set: others cannot reach ${listening}`);
  if (advertise === undefined && WILDCARD.test(listening)) addIssue("advertise", TO_ADVERTISE);
  if (tls !== undefined && keyring === undefined)
    addIssue("keyring", "must be set with gossip.tls, or else streams are secured and datagrams are not");
  if (tls === undefined && keyring !== undefined)
    addIssue("tls", "must be set with gossip.keyring, or else datagrams are secured and streams are not");
  if (insecure && (tls ?? keyring) !== undefined)
    addIssue("insecure", "cannot be combined with gossip.tls or gossip.keyring");
});

const LOOPBACK = /^(127\.[\d.]+|\[::1\]|localhost):\d{1,5}$/;

const apiKeys = z.strictObject({
  address: addressSchema.describe("Serves HTTP and HTTPS at this `HOST:PORT`."),
  advertise: url
    .optional()
    .describe(
      "The URL that other agents and commands use. Default: `http://` and `api.address`, unless that is a wildcard.",
    ),
  access: z
    .enum(ACCESS_MODES)
    .optional()
    .describe(
      "`enforce` requires credentials. `report` admits all callers, and lists those that `enforce` would reject. Default: `open`, with a warning.",
    ),
  anonymous: z
    .enum(["none", ...LEVELS])
    .default("none")
    .describe("The permission of callers without a credential. `write` and `operate` work on loopback only."),
  signed_operators: z
    .boolean()
    .default(false)
    .describe("Accepts a token with the `operate` permission only if an operator's certificate has signed it."),
  hosts: z
    .array(z.string().min(1).max(255).toLowerCase())
    .default([])
    .describe("Further names by which clients call this agent, such as a load balancer's."),
  authorities: file
    .optional()
    .describe(
      "A directory with the `ca.crt` of other clusters as `CLUSTER.crt`, whose members may call this agent. Reloaded when it changes.",
    ),
  local: z
    .strictObject({
      address: z
        .string()
        .regex(/^unix:\/.{1,100}$|^(127\.[\d.]+|\[::1\]|localhost):\d{1,5}$/, {
          error: "must be unix:/PATH, or host:port of this host alone, such as 127.0.0.1:8081",
        })
        .describe("`unix:/PATH`, or `HOST:PORT` on loopback."),
      right: z.enum(LEVELS).describe("The permission of this listener's callers, which need no credential."),
    })
    .optional()
    .describe("A second listener, for clients on this host."),
});

const api = apiKeys.superRefine(({ address: listening, advertise, anonymous }, context) => {
  if (advertise === undefined && WILDCARD.test(listening)) {
    context.addIssue({ code: "custom", path: ["advertise"], message: TO_ADVERTISE });
  }
  if ((anonymous === "write" || anonymous === "operate") && !LOOPBACK.test(listening)) {
    const message =
      "must be `none` or `read`: other hosts reach this address. Use `api.local` for clients on this host";
    context.addIssue({ code: "custom", path: ["anonymous"], message });
  }
});

/** A fixed token that is configured for one listener; see `ListenerAccess`. */
export const listenerTokenSchema = z
  .string()
  .regex(/^[\x21-\x7e]{1,1024}$/, "must be 1 to 1,024 ASCII characters without spaces");

/** The `[endpoints]` section of both tiers. It says which machines are endpoints if a table has non-default columns. */
export const endpointsConfigSchema = z.strictObject({
  address_column: z
    .string()
    .min(1)
    .default(defaultEndpointRules.addressColumn)
    .describe("The column with a machine's `HOST` or `HOST:PORT`. Give routers and workers the same one."),
  only: z
    .record(z.string(), z.string())
    .default({ ...defaultEndpointRules.only })
    .describe("The values that columns must have. A machine with another value is not an endpoint."),
  spill: z
    .boolean()
    .default(false)
    .describe(
      "If less than half of an app's machines in a region are healthy, sends part of the traffic to the next regions. This can also spread an overload.",
    ),
});

/** Milliseconds, up to a day. */
const milliseconds = z.number().int().positive().max(86_400_000);

export const agentConfigSchema = z.strictObject({
  node_dir: z
    .string()
    .min(1)
    .describe("The data directory. A restore replaces it by rename, so it must not be a mount point."),
  worker: z
    .string()
    .min(1)
    .max(255)
    .optional()
    .describe(
      "This host's worker name, as it appears in owner columns. On a router, the name that commands and the dashboard show. Default: the node's id.",
    ),
  cluster: z
    .strictObject({
      name: z
        .string()
        .regex(/^[a-z0-9][a-z0-9-]{0,62}$/, "must be lower-case letters, digits and dashes")
        .describe("The region's name, or `global`: lower-case letters, digits and dashes."),
    })
    .describe("The cluster that this agent belongs to."),
  gossip: gossip.describe("Membership and replication within the cluster."),
  api: api.describe("The HTTP API."),
  schema: z
    .strictObject({
      paths: z
        .array(z.string())
        .min(1)
        .describe(
          "SQL files, or directories of them. They are used until `patina schema apply FILE --region REGION` gives the cluster a schema.",
        ),
    })
    .optional()
    .describe("The region's tables. Without this section, the region has Patina's built-in table `machines`."),
  checkpoint: checkpointConfigSchema
    .optional()
    .describe("Checkpoints in an object store. Without this section, the agent takes none."),
  query: z
    .strictObject({
      deadline_ms: milliseconds
        .default(10_000)
        .describe("Cancels a query after this time, including its wait for a process."),
      readers: z
        .number()
        .int()
        .min(1)
        .max(64)
        .default(2)
        .describe(
          "The number of processes that run queries, per listener. If all are busy, one more may start for a caller that has no query running.",
        ),
      write_deadline_ms: milliseconds
        .default(5000)
        .describe("Cancels a costly transaction after this time. The agent's other writes wait meanwhile."),
      memory_mib: z
        .number()
        .int()
        .min(64)
        .max(65_536)
        .optional()
        .describe(
          "The memory limit of each process that runs SQL. Default: 256, or 1,024 for live queries, but at most a quarter of the host's or container's memory.",
        ),
    })
    .prefault({})
    .describe("Limits of users' SQL."),
  watchdog: z
    .strictObject({
      abort_after_ms: milliseconds
        .min(1000)
        .default(60_000)
        .describe(
          "If the main thread is blocked for this long, the agent writes a diagnostic file and exits, so that its supervisor restarts it.",
        ),
    })
    .prefault({})
    .describe("The watchdog that detects a blocked main thread."),
  log: z
    .strictObject({
      level: z
        .enum(["trace", "debug", "info", "warn", "error", "silent"])
        .default("info")
        .describe("The least severe level that is logged."),
    })
    .prefault({})
    .describe("The log, as lines of JSON."),
});

export type DaemonConfig = z.infer<typeof agentConfigSchema>;
