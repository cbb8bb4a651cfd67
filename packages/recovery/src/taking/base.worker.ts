/** Takes a base in a thread with low priority, so that none of its gigabytes pass through the main thread. */
import { openCheckpointStore } from "@patina/checkpoint";
import { answer, lowerThreadPriority, newBytes, systemNow } from "@patina/system";
import { type BaseRequest, takeBase } from "./base.js";

lowerThreadPriority();
answer(async (request: BaseRequest) => {
  const { store, keyFile } = request;
  const objects = await openCheckpointStore(store, { keyFile, wallMs: () => systemNow().wallMs, entropy: newBytes });
  return takeBase(objects, request);
});
