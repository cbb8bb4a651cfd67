/** The ids by which credentials are traced and revoked. A host keeps its id when its certificate is renewed. */
import type { NodeId } from "@patina/base";

export const CREDENTIAL_ID = /^(token:[0-9a-f]{16}|certificate:[0-9a-f]{1,40}|host:[^/\s]{1,63}\/[0-9a-f]{32})$/;

export function tokenId(id: string): string {
  return `token:${id}`;
}

/** `serial` in hex, as `patina tls show` or OpenSSL print it. */
export function certificateId(serial: string): string {
  return `certificate:${serial
    .toLowerCase()
    .replaceAll(":", "")
    .replace(/^0+(?=.)/, "")}`;
}

export function hostId(cluster: string, node: NodeId): string {
  return `host:${cluster}/${node}`;
}

/** Undefined for the id of a token or a client's certificate. */
export function hostOf(id: string): { readonly cluster: string; readonly node: NodeId } | undefined {
  const [, cluster, node] = /^host:(.+)\/(.+)$/.exec(id) ?? [];
  return cluster === undefined || node === undefined ? undefined : { cluster, node };
}
