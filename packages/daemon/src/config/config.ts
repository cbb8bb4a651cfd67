/** The configuration schema of both tiers, with the default and purpose of each key. */
import { ACCESS_MODES, LEVELS } from "@patina/api";
import { defaultEndpointRules } from "@patina/endpoints";
import { isAddress } from "@patina/membership";
import { checkpointConfigSchema } from "@patina/recovery";
import { z } from "zod";

export const addressSchema = z.string().regex(/^(\[[^\]]+\]|[^:]+):\d{1,5}$/, "must be host:port");
/** Addresses that mean "all interfaces": other machines cannot dial them. */
const WILDCARD = /^(0\.0\.0\.0|\[::\]|\*):/;
/** An address that other members can dial. */
const reachable = addressSchema.refine(isAddress, {
  error:
    "must be host:port as others can reach it: a name, an IPv4 address or an IPv6 address in brackets, and a port from 1 to 65535",
});
const TO_ADVERTISE = "must be set: the agent listens on every address of this machine, and others need one of them";
/** Members learn it from datagrams, which have little room. */
const url = z
  .url({ protocol: /^https?$/, error: "must be an http:// or https:// URL" })
  .regex(/^[\x20-\x7e]{1,256}$/, "must have at most 256 characters, all of them ASCII");

const file = z.string().min(1);

const openGossip = z.strictObject({
  /** UDP and TCP use the same port. */
  address: addressSchema,
  /** The address that other members dial. Defaults to the listening address, unless that is a wildcard. */
  advertise: reachable.optional(),
  seeds: z.array(reachable).default([]),
  /** PEM files with this node's certificate and key, and the cluster's authorities. Reloaded when they change. */
  tls: z.strictObject({ ca: file, cert: file, key: file }).optional(),
  /** The keys that seal datagrams, the same on every member. Reloaded when the file changes. */
  keyring: file.optional(),
  /** Plaintext without authentication between members, instead of the two settings above. */
  insecure: z.boolean().default(false),
  /** Allows plaintext beyond loopback, where something else protects the network. */
  insecure_force: z.boolean().default(false),
});

const gossip = openGossip.superRefine(({ address: listening, advertise, tls, keyring, insecure }, context) => {
  const complain = (key: string, message: string): void => {
    context.addIssue({ code: "custom", path: [key], message });
  };
  const isTold = advertise === undefined && !WILDCARD.test(listening);
  if (isTold && !isAddress(listening)) complain("advertise", `must be set: others cannot reach ${listening}`);
  if (advertise === undefined && WILDCARD.test(listening)) complain("advertise", TO_ADVERTISE);
  if (tls !== undefined && keyring === undefined) complain("keyring", "streams are secured and datagrams are not");
  if (tls === undefined && keyring !== undefined) complain("tls", "datagrams are secured and streams are not");
  if (insecure && (tls ?? keyring) !== undefined) complain("insecure", "members are secured and plaintext at once");
});

const LOOPBACK = /^(127\.[\d.]+|\[::1\]|localhost):\d{1,5}$/;

const openApi = z.strictObject({
  address: addressSchema,
  /** The URL that others use. Defaults to `http://` and the listening address, unless that is a wildcard. */
  advertise: url.optional(),
  /** Who may call it. Missing in configurations of the first release, which means `open`. */
  access: z.enum(ACCESS_MODES).optional(),
  /** What callers without a credential may do. */
  anonymous: z.enum(["none", ...LEVELS]).default("none"),
  /** A token with the right `operate` counts only with the signature of an operator's certificate. */
  signed_operators: z.boolean().default(false),
  /** Further names of this agent, which clients use. */
  hosts: z.array(z.string().min(1).max(255).toLowerCase()).default([]),
  /** A directory with the `ca.crt` of other clusters as `<cluster>.crt`, whose members may call this agent. Reloaded when it changes. */
  authorities: file.optional(),
  /** A second listener, for programs on this machine. */
  local: z
    .strictObject({
      address: z.string().regex(/^unix:\/.{1,100}$|^(127\.[\d.]+|\[::1\]|localhost):\d{1,5}$/, {
        error: "must be unix:/PATH, or host:port of this machine alone, such as 127.0.0.1:8081",
      }),
      /** What its callers may do without a credential. */
      right: z.enum(LEVELS),
    })
    .optional(),
});

const api = openApi.superRefine(({ address: listening, advertise, anonymous }, context) => {
  if (advertise === undefined && WILDCARD.test(listening)) {
    context.addIssue({ code: "custom", path: ["advertise"], message: TO_ADVERTISE });
  }
  if ((anonymous === "write" || anonymous === "operate") && !LOOPBACK.test(listening)) {
    const message =
      "must be `none` or `read`: other machines reach this address. Use `api.local` for programs on this one";
    context.addIssue({ code: "custom", path: ["anonymous"], message });
  }
});

/** A listener's own token; see `ListenerAccess`. */
export const listenerTokenSchema = z
  .string()
  .regex(/^[\x21-\x7e]{1,1024}$/, "must be 1 to 1,024 ASCII characters without spaces");

/** Which machines are endpoints, where other columns than the usual ones say so. Both tiers have this section. */
export const endpointsConfigSchema = z.strictObject({
  /** The column with a machine's `HOST` or `HOST:PORT`. */
  address_column: z.string().min(1).default(defaultEndpointRules.addressColumn),
  /** Machines with other values in these columns are left out. */
  only: z.record(z.string(), z.string()).default({ ...defaultEndpointRules.only }),
});

/** Milliseconds, up to a day. */
const milliseconds = z.number().int().positive().max(86_400_000);

export const agentConfigSchema = z.strictObject({
  /** The data directory. A restore replaces it by rename, so it must not be a mount point. */
  node_dir: z.string().min(1),
  /** The worker that this agent writes for, as owner columns name it. Defaults to the node's id. */
  worker: z.string().min(1).max(255).optional(),
  cluster: z.strictObject({
    name: z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/, "must be lower-case letters, digits and dashes"),
  }),
  gossip,
  api,
  /** The cluster's tables, as files and directories of files. Defaults to the tier's own schema. */
  schema: z.strictObject({ paths: z.array(z.string()).min(1) }).optional(),
  checkpoint: checkpointConfigSchema.optional(),
  query: z
    .strictObject({
      deadline_ms: milliseconds.default(10_000),
      readers: z.number().int().min(1).max(64).default(2),
      /** How long a transaction that is not by key may run. Other writes wait meanwhile. */
      write_deadline_ms: milliseconds.default(5000),
      /** The memory of each process that runs users' SQL. */
      memory_mib: z.number().int().min(64).max(65_536).optional(),
    })
    .prefault({}),
  /** A main thread that is blocked for longer is recorded, and the process ends so that its supervisor restarts it. */
  watchdog: z.strictObject({ abort_after_ms: milliseconds.min(1000).default(60_000) }).prefault({}),
  log: z
    .strictObject({ level: z.enum(["trace", "debug", "info", "warn", "error", "silent"]).default("info") })
    .prefault({}),
});

export type DaemonConfig = z.infer<typeof agentConfigSchema>;
