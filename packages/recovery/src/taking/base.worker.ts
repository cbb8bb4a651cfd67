/** Takes a base in a process with low priority, so that none of its gigabytes pass through the agent. */
import { openCheckpointStore } from "@patina/checkpoint";
import { answerOnce, newBytes, systemNow } from "@patina/system";
import { type BaseRequest, takeBase } from "./base.js";

answerOnce(async (request: BaseRequest) => {
  const { store, keyFile } = request;
  const objects = await openCheckpointStore(store, { keyFile, wallMs: () => systemNow().wallMs, entropy: newBytes });
  return takeBase(objects, request);
});
