/**
 * A machine may register with a host name, but Envoy and gRPC clients accept only IP addresses in an xDS endpoint list.
 * Until a new name is resolved, the list would lack that machine, which could move its region's traffic elsewhere. This
 * class postpones the list's update until the first DNS lookup of each name has finished or timed out.
 */
import type { HostNames } from "../host-names.ts";

export class HostNameWait {
  readonly #resolver: HostNames;
  readonly #retryUpdate: () => void;
  #state: "none" | "waiting" | "just-ended" = "none";

  constructor(resolver: HostNames, retryUpdate: () => void) {
    this.#resolver = resolver;
    this.#retryUpdate = retryUpdate;
  }

  /** Call this once for each update. If it returns true, `retryUpdate` is called when the wait is over. */
  postponesUpdate(hostNames: ReadonlySet<string>): boolean {
    if (this.#state === "waiting") return true;
    // An update never waits twice in a row, even if further new host names have appeared meanwhile.
    if (this.#state === "just-ended") {
      this.#state = "none";
      return false;
    }
    const pendingLookups = this.#resolver.pendingFirstLookups([...hostNames]);
    if (pendingLookups === undefined) return false;
    this.#state = "waiting";
    void pendingLookups.then(() => {
      this.#state = "just-ended";
      this.#retryUpdate();
    });
    return true;
  }
}
