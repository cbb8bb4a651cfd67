/** Takes a base in a process with low priority, so that none of its gigabytes pass through the agent. */
import { answerOnce } from "@patina/system";
import { openStore } from "../store/open-store.js";
import { type BaseRequest, takeBase } from "./base.js";

answerOnce(async (request: BaseRequest) => takeBase(await openStore(request, { isForAgent: true }), request));
