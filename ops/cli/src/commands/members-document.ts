/** The answer of `GET /v1/members`. */

interface MemberDocument {
  readonly nodeId: string;
  readonly state: string;
  readonly address: string;
  readonly boot: number;
  readonly incarnation: number;
  readonly meta: { readonly api: string };
}

export interface MembersDocument {
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly self: MemberDocument;
  readonly members: readonly MemberDocument[];
  /** Members that the cluster waits for, although gossip does not know them. Missing at older agents. */
  readonly unheard?: readonly { readonly nodeId: string; readonly worker: string | null }[];
  /** Members that are down, and that the cluster no longer waits for. */
  readonly evicted?: readonly string[];
}
