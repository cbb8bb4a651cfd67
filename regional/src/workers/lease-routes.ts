/**
 * The routes with which registrars and users' schedulers renew and release their leases. This file validates the
 * requests, and `OwnRegistrars` holds the leases.
 */
import { admittedRequestOf, bodyOf, type EventsPort, serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import {
  clusterOfSource,
  couldCoverPods,
  isSchedulerLease,
  LEASE_NAME_CHARS_MAX,
  type RegistrarReport,
  withOutputsSetApart,
  WORKER_SOURCES,
} from "@patina/endpoints";
import type { Context, Hono } from "hono";
import type { OwnRegistrars } from "./own-registrars.ts";

/** `self` is the name of this agent's worker, and `generation` is that of its open database. */
export function addLeaseRoutes(
  app: Hono,
  registrars: OwnRegistrars,
  self: string,
  generation: number,
  events: EventsPort,
): void {
  serve(app, API.renewRegistrar, async (c) => {
    const source = sourceOf(c, self);
    const report = await bodyOf(c, API.renewRegistrar);
    if (isSchedulerLease(source)) assertValidSchedulerLease(self, report);
    await registrars.renew(source, withOutputsSetApart(report));
    return { worker: self, generation };
  });
  serve(app, API.forgetRegistrar, async (c) => {
    const source = sourceOf(c, self);
    const wasExpired = registrars.isExpired(source);
    await registrars.release(source, c.req.query("force") === "true");
    // Releasing a live lease is routine, but releasing an expired one sends traffic to machines that nobody checks.
    if (wasExpired) await events.recordDone(admittedRequestOf(c), { action: "release", subject: `lease ${source}` });
    return { worker: self };
  });
  serve(app, API.reportUnreadableSource, async (c) => {
    const source = sourceOf(c, self);
    if (isSchedulerLease(source)) {
      throw new AppError("bad-request", `${source} is not a source of \`patina register\``, {
        hint: "A scheduler that has lost track of its machines should stop renewing its lease.",
      });
    }
    registrars.sourceReads.note(source, await bodyOf(c, API.reportUnreadableSource));
    return { worker: self };
  });
  serve(app, API.listRegistrarSources, () => ({
    sources: registrars.sourceReads
      .list()
      .map(({ source, failure, ageTicks }) => ({ source, error: failure?.error, age_seconds: ageTicks })),
  }));
}

/**
 * Returns the lease name from the request. Throws if the name is invalid, or if the request is meant for another
 * worker.
 */
function sourceOf(c: Context, self: string): string {
  const [source, worker] = [c.req.param("source") ?? "", c.req.query("worker") ?? self];
  if (worker !== self) {
    throw new AppError("not-owner", `the lease belongs to the worker ${worker}, but this is the agent of ${self}`, {
      hint: "Use the address of that worker's own agent, and not one that several agents share.",
    });
  }
  if (isSchedulerLease(source) || WORKER_SOURCES.includes(source) || clusterOfSource(source) !== undefined)
    return source;
  if (/^k8s(:|$)/.test(source)) {
    throw new AppError("bad-request", `the name ${source} is reserved for the registrars of Kubernetes`, {
      hint: "A registrar uses k8s:CLUSTER[:NAMESPACE]. For a scheduler, choose another name, such as my-scheduler.",
    });
  }
  throw new AppError("bad-request", `${JSON.stringify(source)} is not a valid name for a lease`, {
    hint: `Use up to ${LEASE_NAME_CHARS_MAX} lowercase letters, digits and hyphens, such as my-scheduler.`,
  });
}

function assertValidSchedulerLease(worker: string, { failing, problems }: RegistrarReport): void {
  // A scheduler's lease covers row ids that begin with its worker's name, and the ids of pods begin with `k8s/`.
  if (couldCoverPods(worker)) {
    throw new AppError("bad-request", `a lease of the worker ${worker} could cover the rows of Kubernetes pods`, {
      hint: "Set `worker` to another name in this agent's configuration.",
    });
  }
  if (Object.keys(failing).length + problems.length > 0) {
    throw new AppError("bad-request", "only a registrar can report failing checks or problems with its lease", {
      hint: "Send {} as the body. To mark a machine as failing, stop its row and give it the tag patina.failing.",
    });
  }
}
