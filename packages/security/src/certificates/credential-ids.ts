/**
 * The ids by which credentials are tracked and revoked. There are three kinds: `token:ID` for a token,
 * `certificate:SERIAL` for a client certificate, and `host:CLUSTER/NODE` for a member. A host is identified by its node
 * id, so it keeps its id when its certificate is renewed.
 */
import type { NodeId } from "@patina/base";

export function tokenId(id: string): string {
  return `token:${id}`;
}

/** `serial` is in hex, as printed by `patina tls show` or OpenSSL. Case, colons and leading zeros are ignored. */
export function certificateId(serial: string): string {
  return `certificate:${serial
    .toLowerCase()
    .replaceAll(":", "")
    .replace(/^0+(?=.)/, "")}`;
}

export function hostId(cluster: string, node: NodeId): string {
  return `host:${cluster}/${node}`;
}

/** Parses a host's id. Returns undefined for the id of a token or a client certificate. */
export function hostOf(id: string): { readonly cluster: string; readonly node: NodeId } | undefined {
  const [, cluster, node] = /^host:(.+)\/(.+)$/.exec(id) ?? [];
  return cluster === undefined || node === undefined ? undefined : { cluster, node };
}
