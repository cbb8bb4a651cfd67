/**
 * Who this process is towards the agents that it calls. A process has one identity: a member's, or a person's who runs a command.
 * All its clients use it, so that no call can forget it.
 */
export interface Identity {
  /** The `authorization` header for requests to this URL; undefined without a credential for it. */
  authorize(url: string): Promise<string | undefined>;
  /** Authorities, as PEM, that HTTPS servers may have besides the public ones. */
  authorities(): string;
  /** The cluster whose credential `authorize` chooses for this URL. A server with a certificate of another cluster is refused. */
  clusterOf?(url: string): string | undefined;
}

let current: Identity | undefined;

/** The returned function ends the use of this identity. */
export function useIdentity(identity: Identity | undefined): () => void {
  current = identity;
  return () => {
    if (current === identity) current = undefined;
  };
}

export function currentIdentity(): Identity | undefined {
  return current;
}

let operation: string | undefined;

/** This process's writes then belong to one operation, which agents record as one event. */
export function useOperation(told: Readonly<Record<"id" | "user", string> & { reason?: string }>): void {
  operation = new URLSearchParams(told).toString();
}

export function currentOperation(): string | undefined {
  return operation;
}
