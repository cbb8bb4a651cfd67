/** Decides whether a host may enrol or renew. Every refusal is an error that names its remedy. */
import type { X509Certificate } from "node:crypto";
import { AppError, type NodeId } from "@patina/base";
import {
  type Application,
  certifiedBy,
  expiryOf,
  hostId,
  isInNetwork,
  isSignersAuthority,
  type JoinToken,
  memberNameOf,
  tokenId,
} from "@patina/security";

/** What a signer trusts at the time of a request. */
export interface Trust {
  readonly region: string;
  readonly authorities: readonly X509Certificate[];
  readonly isRevoked: (id: string) => boolean;
  readonly nowMs: number;
}

/** Somebody who has a name or an address. */
export interface Holder {
  /** Undefined for a host of the operator's list, which keeps both while it is down. */
  readonly node?: NodeId;
  readonly name: string | undefined;
  readonly address: string | undefined;
}

/** `from` is the address that the request came from. The token may have expired. Throws `join-token-refused`. */
export function checkToken(token: JoinToken, from: string, { region, authorities, isRevoked }: Trust): void {
  const refuse = (why: string): AppError =>
    new AppError("join-token-refused", `the join token ${token.id} ${why}`, {
      hint: `Make another: patina fleet token --region ${region}`,
    });
  const isOperators = authorities.some(
    (each) => !isSignersAuthority(each) && each.publicKey.equals(token.authorityKey),
  );
  if (!isOperators || token.region !== region) throw refuse(`was not signed by the authority of ${region}`);
  if (isRevoked(tokenId(token.id))) throw refuse("was revoked");
  if (token.networks.length > 0 && !token.networks.some((network) => isInNetwork(from, network)))
    throw refuse(`is for ${token.networks.join(", ")}, and this host calls from ${from}`);
}

/**
 * A certificate lets its host answer HTTPS for the address in it. So that address must be the caller's, or in a network that the
 * operator has named. `ips` are what the address stands for. Throws `address-refused`.
 */
export function checkAddress(address: string, ips: readonly string[], from: string, networks: readonly string[]): void {
  if (mayHave(ips, from, networks)) return;
  const why = ips.length === 0 ? "cannot be looked up at the signer" : `is not ${from}, which this host calls from`;
  throw new AppError("address-refused", `${address} ${why}`, {
    hint: "Correct --address. Behind a proxy or NAT, make a token whose --network has both addresses.",
  });
}

/** Whether a caller may have an address that stands for `ips`. */
export function mayHave(ips: readonly string[], from: string, networks: readonly string[]): boolean {
  return ips.some((ip) => ip === from || networks.some((network) => isInNetwork(ip, network)));
}

/** Throws `address-refused` or `name-taken`. */
export function checkFree(
  { node, name, address }: Pick<Application, "node" | "name" | "address">,
  holders: readonly Holder[],
): void {
  const others = holders.filter((holder) => holder.node !== node);
  const gone =
    "If that host is gone, try again in a minute. A host of `patina fleet add` must be removed first, and the signers need the files of `patina fleet renew`.";
  const owner = others.find((holder) => holder.address === address);
  if (owner !== undefined) {
    throw new AppError(
      "address-refused",
      `${address} is the address of ${owner.name ?? "another agent of the fleet"}`,
      {
        hint: `Choose another with --address. ${gone}`,
        details: mayEnd(owner),
      },
    );
  }
  const namesake = others.find((holder) => holder.name === name);
  if (namesake === undefined) return;
  throw new AppError("name-taken", `the worker at ${namesake.address ?? "another host"} has the name ${name}`, {
    hint: `Choose another with --name. ${gone}`,
    details: mayEnd(namesake),
  });
}

/** The refusal of a host whose node runs at the address `elsewhere`. The host must not wait, or a restart of the original would let it in. */
export function copiedDisk(node: NodeId, elsewhere: string): AppError {
  return new AppError("address-refused", `this host has a copied disk: its node ${node} runs at ${elsewhere}`, {
    hint: "If this host has only changed its address, stop its agent and join again. If it is a copy, stop its agent, delete its data directory, and join with a --name of its own. Make images before `patina join`.",
    details: { runs_at: elsewhere },
  });
}

/** A member may be shutting down, or have crashed a moment ago, so the host may wait. The hosts of the fleet's list keep what they have. */
function mayEnd({ node }: Holder): Record<string, string> {
  return node === undefined ? {} : { member: node };
}

/** Throws `credential-refused`. */
export function checkNotRevoked(node: NodeId, { region, isRevoked }: Trust): void {
  if (!isRevoked(hostId(region, node))) return;
  throw new AppError("credential-refused", `this host, node ${node} of ${region}, was revoked`, {
    hint: "To enrol it as a new node, stop its agent and delete its data directory.",
  });
}

/**
 * Returns the node of a host that may renew. A host with the operator's certificate may not: it would get the new keys of a
 * rotation that is meant to shut it out. The certificate may have expired: see `checkReturn`. Throws `credential-refused`.
 */
export function checkRenewal(leaf: X509Certificate, trust: Trust): NodeId {
  const { region, authorities, nowMs } = trust;
  const signers = authorities.filter((each) => isSignersAuthority(each) && nowMs < expiryOf(each));
  const owner = certifiedBy(
    leaf,
    (cluster) => (cluster === region ? signers : []),
    Math.min(nowMs, expiryOf(leaf) - 1),
  );
  const member = memberNameOf(leaf);
  if ("refused" in owner || member?.role !== "regional") {
    const why = "refused" in owner ? owner.refused : "its certificate is no worker's";
    throw new AppError("credential-refused", `only enrolled hosts of ${region} renew here: ${why}`, {
      hint: "On an enrolled host, run `patina join URL` again. Other hosts get their files from `patina fleet renew`.",
    });
  }
  checkNotRevoked(member.node, trust);
  return member.node;
}

/** A host whose certificate has expired, as the signer sees it. */
export interface Returning {
  readonly node: NodeId;
  readonly isRemoved: boolean;
  /** The address in its certificate, what that stands for, and where the request came from. */
  readonly address: string;
  readonly ips: readonly string[];
  readonly from: string;
}

/**
 * The disk of a host that went away long ago still has its key. So that key counts only at the host's own address, or from where a join
 * token could enrol that address, and only while nobody else has it. `tokenNetworks` has the networks of each join token. Throws
 * `credential-refused` or `address-refused`.
 */
export function checkReturn(
  host: Returning,
  tokenNetworks: readonly (readonly string[])[],
  holders: readonly Holder[],
): void {
  const { node, isRemoved, address, ips, from } = host;
  const expired = "this host's certificate has expired, and";
  if (isRemoved) {
    throw new AppError("credential-refused", `${expired} an operator has removed it`, {
      hint: "To take it back, run `patina workers resume NAME`, or `patina join URL --token TOKEN` with a valid token.",
    });
  }
  const hint = "Run `patina join FILE` with a valid token.";
  const isIn = (networks: readonly string[], ip: string): boolean => networks.some((it) => isInNetwork(ip, it));
  if (!ips.includes(from) && !tokenNetworks.some((it) => isIn(it, from) && ips.some((ip) => isIn(it, ip))))
    throw new AppError("address-refused", `${expired} it calls from ${from} instead of ${address}`, { hint });
  if (holders.some((holder) => holder.node !== node && holder.address === address))
    throw new AppError("address-refused", `${expired} another host has its address ${address}`, { hint });
}
