/**
 * The schemas of the two configuration sections that say where an agent listens: `[gossip]`, for the other members of
 * its cluster, and `[api]`, for clients. Each section first declares its keys, whose descriptions appear in the
 * configuration reference, and then the rules that involve several keys.
 */
import { ACCESS_MODES, LEVELS } from "@patina/api";
import { isAddress } from "@patina/membership";
import { z } from "zod";

/** For example `10.0.0.7:8080` or `[::1]:8080`. */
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

export const gossipSection = gossipKeys.superRefine(
  ({ address: listening, advertise, tls, keyring, insecure }, context) => {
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
  },
);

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
      "`enforce` requires credentials. `open` admits all callers. `report` does too, and lists those that `enforce` would reject. Required if other hosts can reach the API, or another listener that accepts its tokens. Default on loopback: `open`.",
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

export const apiSection = apiKeys.superRefine(({ address: listening, advertise, anonymous }, context) => {
  if (advertise === undefined && WILDCARD.test(listening)) {
    context.addIssue({ code: "custom", path: ["advertise"], message: TO_ADVERTISE });
  }
  if ((anonymous === "write" || anonymous === "operate") && !LOOPBACK.test(listening)) {
    const message =
      "must be `none` or `read`: other hosts reach this address. Use `api.local` for clients on this host";
    context.addIssue({ code: "custom", path: ["anonymous"], message });
  }
});
