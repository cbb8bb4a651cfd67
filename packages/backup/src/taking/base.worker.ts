/**
 * The entry point of the low-priority child process that takes one base (a full checkpoint). The process opens the
 * object store itself, so that gigabytes of data do not pass through the agent.
 */
import { serveOneRequest } from "@patina/system";
import { openStore } from "../store/open-store.ts";
import { type BaseRequest, takeBase } from "./base.ts";

// With `isForAgent`, backups continue even if the store ignores conditional writes. Commands refuse such a store.
serveOneRequest(async (request: BaseRequest) => takeBase(await openStore(request, { isForAgent: true }), request));
