/** Forwards a `/placement` request to the routers, until one of them responds. */
import { PatinaClient } from "@patina/api";
import { asAppError } from "@patina/base";
import { API } from "@patina/contract";
import { requestAny } from "@patina/view-io";
import type { Placement } from "@patina/placement";
import { withoutCheckOutputs, type WorkerSource } from "@patina/view";
import { GLOBAL_CLUSTER } from "@patina/operator";

/** This is longer than a router needs to query its regions. */
const ROUTER_TIMEOUT_MS = 3000;

interface AskingWorker {
  readonly region: string;
  readonly source: Pick<WorkerSource, "link" | "whyNoRouter">;
  /** Called when no router has responded. */
  readonly onFailure: () => void;
}

/** Returns a router's response, or the reason why there is none. Throws `bad-request` for an invalid request. */
export async function askRouters(
  { region, source, onFailure }: AskingWorker,
  app: string,
  query: URLSearchParams,
): Promise<Placement | { readonly reason: string }> {
  // `everywhere` is dropped, because a router always searches all regions. Reversing makes the first of any repeated
  // parameters win.
  const parameters = { near: region, ...Object.fromEntries([...query].reverse()), everywhere: undefined };
  const reasons: string[] = [];
  const ask = async (api: string, signal: AbortSignal): Promise<Placement> => {
    const router = new PatinaClient(api, { timeoutMs: ROUTER_TIMEOUT_MS, cluster: GLOBAL_CLUSTER });
    return withoutCheckOutputs(await router.call(API.getPlacement, { path: { app }, query: parameters, signal }));
  };
  // Decides whether an error is specific to one router, so that the next router is worth trying.
  const isOfOneAgent = (thrown: unknown): boolean => {
    reasons.push(asAppError(thrown).message);
    return asAppError(thrown).code !== "bad-request"; // Another router would refuse an invalid request, too.
  };
  try {
    return await requestAny(source.link, ask, { isOfOneAgent });
  } catch (thrown) {
    if (asAppError(thrown).code === "bad-request") throw thrown;
    onFailure();
    return { reason: reasons.join("; ") || source.whyNoRouter };
  }
}
