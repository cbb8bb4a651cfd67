/** `patina revoke token|certificate|host|list`: ends one credential for good, with the tokens that it made. */
import { existsSync } from "node:fs";
import { idInToken } from "@patina/api";
import { AppError, isNodeId } from "@patina/base";
import { agentsOfCluster, findAgent, type Fleet, GLOBAL_CLUSTER } from "@patina/fleet";
import { showFile } from "@patina/provisioning";
import { certificateId, idInJoinToken, tokenId } from "@patina/security";
import { systemNow } from "@patina/system";
import type { Command } from "commander";
import { note, print, renderTable } from "../output.js";
import { clusterOf, type ClusterOptions, withCluster } from "./cluster-option.js";
import type { MembersDocument } from "./members-document.js";
import { fleetOf } from "./options.js";
import { revokeCredential, revokedText, revokeHost } from "./revoking.js";

const SERIAL = /^[0-9a-f:]{2,60}$/i;

export function addRevoke(program: Command): void {
  const revoke = program.command("revoke").description("end a token, a person's certificate or a host for good");
  withCluster(revoke.command("token").description("revoke a token of the API, or a token for joining"))
    .argument("<id>", "its id, or the token itself")
    .action(token);
  withCluster(revoke.command("certificate").description("revoke a certificate of `patina tls client`"))
    .argument("<certificate>", "its file, or its serial number")
    .action(certificate);
  withCluster(revoke.command("host").description("shut a host out of gossip, publishing and the API"))
    .argument("<host>", "its worker's name, its address, its node id, or the first digits of that")
    .action(host);
  withCluster(revoke.command("list").description("list the revoked credentials")).action(list);
}

async function token(given: string, options: ClusterOptions): Promise<void> {
  const id = idInToken(given) ?? idInJoinToken(given) ?? given;
  const answer = await revokeCredential(await fleetOf(options), clusterOf(options), tokenId(id));
  const others = (answer.tokens ?? []).filter((it) => it.id !== id);
  print(options.output, answer, () => revokedText(`token ${id}`, { ...answer, tokens: others }));
  if (others.length === answer.tokens?.length)
    note(`${clusterOf(options)} had no token ${id} for its API. Unless this is a token for joining, check the id.`);
}

async function certificate(given: string, options: ClusterOptions): Promise<void> {
  const cluster = clusterOf(options);
  const serial = !existsSync(given) && SERIAL.test(given) ? given : await serialIn(given, cluster);
  const answer = await revokeCredential(await fleetOf(options), cluster, certificateId(serial));
  print(options.output, answer, () => revokedText(`certificate ${serial}`, answer));
}

async function serialIn(path: string, cluster: string): Promise<string> {
  const shown = await showFile(path, systemNow().wallMs);
  const [first] = "certificates" in shown ? shown.certificates : [];
  if (first?.client !== undefined && first.cluster === cluster) return first.serial;
  throw new AppError("bad-request", `${path} is no certificate of a client of ${cluster}`, {
    hint: "`patina tls show FILE` describes it. For a member's certificate, use `patina revoke host`.",
  });
}

async function host(given: string, options: ClusterOptions): Promise<void> {
  const [fleet, cluster] = [await fleetOf(options), clusterOf(options)];
  const { node, api } = await findHost(fleet, cluster, given);
  const answer = await revokeHost(fleet, cluster, node, api);
  print(options.output, answer, () => revokedText(`host ${given} (node ${node})`, answer));
  const next =
    cluster === GLOBAL_CLUSTER
      ? `members evict ${node.slice(0, 8)} --global`
      : `workers remove NAME --region ${cluster}`;
  note(
    `Its peers will soon take it for dead. Then run: patina ${next}. If it is in other hands, see ops/guide/renew-keys.md.`,
  );
}

async function findHost(
  fleet: Fleet,
  cluster: string,
  given: string,
): Promise<{ node: string; api: string | undefined }> {
  const agents = agentsOfCluster(fleet, cluster);
  const client = await findAgent(
    agents.toSorted((a, b) => Number(a.name === given) - Number(b.name === given)),
    cluster,
  );
  const { self, members, unheard = [], evicted = [] } = await client.request<MembersDocument>("/v1/members");
  const { workers = [] } = await client.request<{ workers?: { worker: string; node: string }[] }>("/v1/workers", {
    accept: [404],
  });
  const apis = new Map([self, ...members].map(({ nodeId, meta }) => [nodeId, meta.api]));
  const namedApi = agents.find(({ name }) => name === given)?.api;
  const named = [
    ...workers.flatMap(({ worker, node }) => (worker === given ? node : [])),
    ...[...apis].flatMap(([node, api]) => (api === namedApi || URL.parse(api)?.hostname === given ? node : [])),
  ];
  const all = [...apis.keys(), ...unheard.map(({ nodeId }) => nodeId), ...evicted, ...(isNodeId(given) ? [given] : [])];
  // A short prefix could be a mistyped name, and a revocation cannot be taken back.
  const nodes = [...new Set(named.length > 0 ? named : all.filter((id) => given.length >= 8 && id.startsWith(given)))];
  const [node] = nodes;
  if (node !== undefined && nodes.length === 1) return { node, api: apis.get(node) };
  if (node !== undefined)
    throw new AppError("bad-request", `${given} stands for the nodes ${nodes.join(", ")}`, {
      hint: "Name one of them.",
    });
  throw new AppError("member-unknown", `${cluster} has no host ${given}`, {
    hint: "`patina members` lists them. A host that is no member any more needs its whole node id.",
  });
}

async function list(options: ClusterOptions): Promise<void> {
  const cluster = clusterOf(options);
  const client = await findAgent(agentsOfCluster(await fleetOf(options), cluster), cluster);
  const { revocations } = await client.request<{ revocations: { id: string; at: string; by: string }[] }>(
    "/v1/revocations",
  );
  print(options.output, revocations, () =>
    renderTable(
      ["credential", "revoked", "by"],
      revocations.map(({ id, at, by }) => [id, at, by]),
    ),
  );
}
