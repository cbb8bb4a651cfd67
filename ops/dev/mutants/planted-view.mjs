/** Planted bugs in links and views. */
const VIEW = "packages/view/src";
const LINK = `${VIEW}/link/link.test.ts`;
const VIEWS = `${VIEW}/view.test.ts`;
const CATALOG = `${VIEW}/catalog/catalog.test.ts`;
const FLEETS = "ops/sim/src/tiers/run/few-tier-seeds.test.ts";

export const PLANTED_VIEW = [
  {
    name: "view: a frozen agent keeps the followed apps",
    file: `${VIEW}/link/link.ts`,
    from: "!this.#isHeard(nowMs, leaveAfterMs))",
    to: "!this.#isHeard(nowMs, leaveAfterMs * Infinity))",
    test: LINK,
  },
  {
    name: "view: an agent that is cut off keeps the followed apps",
    file: `${VIEW}/link/link.ts`,
    from: "peer.unreached < primary.unreached &&",
    to: "peer.unreached < 0 &&",
    test: LINK,
  },
  {
    name: "view: a changed app waits for its turn at a new agent",
    file: `${VIEW}/link/link.ts`,
    from: "this.mirror.hurry(recent);",
    to: "this.mirror.hurry(recent.slice(0, 0));",
    test: LINK,
  },
  {
    name: "view: workers are not told that their router waits for apps",
    file: `${VIEW}/router/router-feed.ts`,
    from: "mirror.allCurrentAtMs",
    to: "mirror.currentAtMs",
    test: LINK,
  },
  {
    name: "view: a short pause moves all followed apps",
    file: `${VIEW}/link/link.ts`,
    from: "return silentMs <= patienceMs;",
    to: "return silentMs <= patienceMs * 0;",
    test: LINK,
  },
  {
    name: "view: an agent of a replaced generation is followed",
    file: `${VIEW}/link/link.ts`,
    from: "if (answer.generation < wanted) {",
    to: "if (answer.generation < wanted * 0) {",
    test: LINK,
  },
  {
    name: "view: an agent that has not caught up is preferred",
    file: `${VIEW}/link/link.ts`,
    from: "if (answer.failure === undefined && !peer.isBehind) return",
    to: "if (answer.failure === undefined) return",
    test: LINK,
  },
  {
    name: "view: frozen agents are tried again before the others",
    file: `${VIEW}/link/link.ts`,
    from: "      peer.failedMs = nowMs;\n",
    to: "",
    test: LINK,
  },
  {
    name: "view: an answer overtakes a change that was held back",
    file: `${VIEW}/link/feed.ts`,
    from: "if (wasWaiting) this.#push(app);",
    to: "if (wasWaiting) this.#changed.add(app);",
    test: LINK,
  },
  {
    name: "view: a dropped app is still sent",
    file: `${VIEW}/link/mirror.ts`,
    from: "    this.#send?.({ drop: app });\n",
    to: "",
    test: LINK,
  },
  {
    name: "view: a region that falls silent loses its machines",
    file: `${VIEW}/sources/region-answers.ts`,
    from: "const untilMs = nowMs + keepMs - ",
    to: "const untilMs = nowMs - ",
    test: LINK,
  },
  {
    name: "view: machines of a generation that was rolled back are kept",
    file: `${VIEW}/sources/region-answers.ts`,
    from: "Math.min(untilMs, link.handoverEndMs(generation))",
    to: "untilMs",
    test: LINK,
  },
  {
    name: "view: a restored region loses its machines until the link reaches it",
    file: `${VIEW}/sources/region-answers.ts`,
    from: "Math.min(untilMs, link.handoverEndMs(generation))",
    to: "-Infinity",
    test: LINK,
  },
  {
    name: "view: a placement is given again however old it is",
    file: `${VIEW}/router/resolver.ts`,
    from: "ages.every((ageMs) => ageMs <= plan.keptMaxMs)",
    to: "ages.every((ageMs) => ageMs >= 0)",
    test: LINK,
  },
  {
    name: "view: unknown names displace apps",
    file: `${VIEW}/view.ts`,
    from: "if (this.#unknown.size >= config.unknownNamesMax) this.#dropOldest(this.#unknown);",
    to: "",
    test: VIEWS,
  },
  {
    name: "view: a worker drops its last known apps when nobody asks",
    file: `${VIEW}/view.ts`,
    from: " && !source.isLastKnown(entry.app)",
    to: "",
    test: VIEWS,
  },
  {
    name: "view: a worker without routers calls an app absent",
    file: `${VIEW}/worker/worker-source.ts`,
    from: "if (reason !== undefined) return { ...without(reason), regions, expiresAtMs };",
    to: "",
    test: VIEWS,
  },
  {
    name: "view: a router without a map empties a worker's view",
    file: `${VIEW}/worker/carry-over.ts`,
    from: "if (carried.length === 0) return next;",
    to: "if (carried.length >= 0) return next;",
    test: VIEWS,
  },
  {
    name: "view: an app that ended during a change of agents stays in the catalog",
    file: `${VIEW}/link/mirror.ts`,
    from: "held.isFollowed || held.staleSinceMs === undefined ||",
    to: "held.isFollowed || held.staleSinceMs !== null ||",
    test: CATALOG,
  },
  {
    name: "view: the age of an answer hides a silent agent",
    file: `${VIEW}/link/mirror.ts`,
    from: "nowMs - (staleSinceMs ?? this.currentAtMs)",
    to: "0 * (nowMs - (staleSinceMs ?? this.currentAtMs))",
    test: FLEETS,
  },
];
