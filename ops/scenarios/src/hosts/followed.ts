/** A runbook that is followed on separate machines. */
import type { Runbook } from "@patina/testkit";
import type { Deployment } from "./deployment.js";

export interface Followed {
  /** The name of its page in `ops/runbooks`. */
  readonly name: string;
  readonly title: string;
  /** Causes the accident, follows the page, and throws `ExpectationFailed` if an outcome that it promises is missing. */
  readonly follow: (stage: Stage) => Promise<void>;
}

export interface Stage {
  readonly deployment: Deployment;
  /** The commands of the page. All of them must be used. */
  readonly page: Runbook;
  /** Prints a step. */
  readonly say: (step: string) => void;
}
