/** Describes the routes of a regional agent. */
import { type Operations, placementDocument } from "@patina/api";
import { endpointsOperation } from "@patina/resolver";

const PLACE = { 404: "It is not here, or nowhere.", 503: "No region could answer for the app. Retry later." };
const WAIT = {
  wait_ms: "Waits up to this long, at most 20,000, for the lists. `listing` names the agents that are late.",
};

export const regionalOperations: Operations = {
  "GET /v1/apps": { right: "discover", summary: "Lists the apps of this region." },
  "GET /v1/apps/:app/placement": {
    right: "discover",
    summary: "Resolves where an app runs: in this region, or through a router.",
    query: {
      wait: "ORIGIN:VERSION of a write.",
      everywhere: "true: elsewhere, too.",
      regions: "Only these, by commas.",
    },
    answer: placementDocument,
    answers: PLACE,
  },
  "GET /v1/apps/:app/endpoints": endpointsOperation,
  "GET /v1/apps/:app/watch": {
    right: "discover",
    summary: "Streams an app's machines, with every change.",
    query: {
      everywhere: "true: in all regions, in the format of a router.",
      from: "With everywhere: the last event that was seen.",
    },
    gives: "application/x-ndjson",
  },
  "GET /v1/apps/:app/instances": {
    right: "discover",
    summary: "Lists an app's machines in this region.",
    query: {
      limit: "Machines given.",
      after: "`next` of the last page.",
      wait: "ORIGIN:VERSION of a write.",
      wait_ms: "How long to wait for it.",
    },
    answers: PLACE,
  },
  "GET /v1/catalog": {
    right: "discover",
    summary: "Streams the machines of all apps, with every change.",
    gives: "application/x-ndjson",
  },
  "GET /v1/workers": {
    right: "read",
    summary: "Lists the region's workers and the state of their agents.",
    query: { details: "true: adds each worker's drain, registrars and number of machines." },
  },
  "GET /v1/workers/:name": {
    right: "read",
    summary: "Shows whether a worker's machines get traffic.",
    query: { apps: "true: lists their apps." },
  },
  "POST /v1/workers/:name/drain": {
    right: "operate",
    summary: "Takes a worker's machines out of all lists.",
    query: WAIT,
  },
  "POST /v1/workers/:name/resume": { right: "operate", summary: "Ends a worker's drain or removal." },
  "DELETE /v1/workers/:name": { right: "operate", summary: "Evicts a stopped worker's agent, and deletes its rows." },
  "POST /v1/host/drain": { right: "write", summary: "Drains this agent's worker for a shutdown.", query: WAIT },
  "POST /v1/host/resume": { right: "write", summary: "Ends the drain of a shutdown. An operator's drain stays." },
  "GET /v1/region": { right: "read", summary: "Shows whether the region is drained, and when it removes workers." },
  "POST /v1/region/drain": { right: "operate", summary: "Takes the region's machines out of all lists.", query: WAIT },
  "POST /v1/region/resume": { right: "operate", summary: "Ends the region's drain." },
  "PUT /v1/region/auto-remove": {
    right: "operate",
    summary: 'Removes workers that stay away: {"after_seconds": N}, from 60, or null for never.',
    takes: "application/json",
  },
  "PUT /v1/registrars/:source": {
    right: "write",
    summary: "Renews the lease of this worker's registrar; `patina register` sends it.",
    takes: "application/json",
  },
  "DELETE /v1/registrars/:source": { right: "write", summary: "Forgets a registrar whose rows are deleted." },
  "GET /v1/moves/:id": {
    right: "read",
    summary: "Shows a machine's row and its last move between regions.",
    query: { table: "The machine's table; default: machines." },
  },
  "POST /v1/moves": {
    right: "write",
    summary: "Performs one step of a move; `patina move` sends them.",
    takes: "application/json",
  },
  "GET /v1/explain/:app": { right: "read", summary: "Shows what this agent knows about an app, and why." },
  "GET /v1/border": { right: "read", summary: "Shows what this agent published to the global tier." },
  "POST /v1/border/withdrawals/confirm": {
    right: "operate",
    summary: "Confirms that many apps are gone, and publishes it.",
  },
  "POST /v1/border/routers": {
    right: "member",
    summary: "Takes the addresses of the running routers, for an agent that reaches none.",
    takes: "application/json",
  },
  "POST /v1/border/doubts": {
    right: "member",
    summary: "Takes a router's report of invalid rows of this region.",
    takes: "application/json",
  },
};

/** The routes that routers may call. A router passes the answers on to its own callers. */
export const regionalGuests = [
  "GET /v1/link",
  "GET /v1/apps/:app/instances",
  "GET /v1/apps/:app/watch",
  "GET /v1/apps/:app/history",
  "GET /v1/apps/:app/history/machines",
  "GET /v1/catalog",
  "GET /v1/explain/:app",
  "POST /v1/queries",
  "GET /v1/border",
  "POST /v1/border/routers",
  "POST /v1/border/doubts",
  "GET /v1/overview",
  "GET /v1/restore-points",
  "GET /v1/restore-points/:id",
  "GET /v1/checkpoints/:id/beyond",
];
