/** Describes the routes of a global agent. */
import { type Operations, placementDocument } from "@patina/api";
import { endpointsOperation } from "@patina/resolver";
import { switchesSchema } from "./index/rib-files.js";

const NDJSON = "application/x-ndjson";

export const globalOperations: Operations = {
  "GET /v1/apps": {
    right: "discover",
    summary: "Lists the indexed apps and their regions, in pages.",
    query: {
      limit: "Apps of a page.",
      after: "`next` of the page before.",
      contains: "Only names with this text, in any case.",
    },
  },
  "GET /v1/apps/:app/placement": {
    right: "discover",
    summary: "Resolves where an app runs now.",
    query: {
      near: "A region, or latitude,longitude: the nearest goes first.",
      regions: "Only these, by commas.",
      max_age: "Accepts cached answers up to this age in seconds, and nothing older.",
      require: "live: accepts only answers that regions give now.",
      wait: "ORIGIN:VERSION of a write: regions answer once they have it.",
    },
    answer: placementDocument,
    answers: { 404: "The app runs nowhere.", 503: "No region could answer for the app. Retry later." },
  },
  "GET /v1/apps/:app/endpoints": endpointsOperation,
  "GET /v1/apps/:app/watch": {
    right: "discover",
    summary: "Streams where an app runs, with every change.",
    query: { from: "The last event that was seen." },
    gives: NDJSON,
  },
  "GET /v1/explain/:app": { right: "read", summary: "Shows what each tier knows about an app, and why." },
  "GET /v1/regions": { right: "discover", summary: "Lists every region with the age of its data." },
  "DELETE /v1/regions/:region": { right: "operate", summary: "Removes a retired region and its apps from the index." },
  "GET /v1/map/quarantine": { right: "read", summary: "Lists quarantined rows, which placements ignore, and why." },
  "POST /v1/map/quarantine/retry": { right: "operate", summary: "Retries the quarantined rows." },
  "GET /v1/switches": { right: "read", summary: "Shows what is switched off at this router.", answer: switchesSchema },
  "PUT /v1/switches": {
    right: "operate",
    summary: "Switches features, tables and origins off or on. Restarts keep the setting.",
    body: switchesSchema,
  },
  "POST /v1/queries": {
    right: "read",
    summary: "Runs one SELECT here, in some regions, or in all.",
    takes: "application/json",
    query: { scope: "Which regions are asked.", timeout: "The time limit in seconds." },
    gives: NDJSON,
  },
  "GET /v1/index": { right: "read", summary: "Counts the rows that this agent has written to the index." },
  "GET /v1/placements": {
    right: "read",
    summary: "Lists a region's rows in the index, in pages.",
    query: {
      region: "Whose.",
      withdrawn: "true: the first page also lists withdrawn rows.",
      after: "`next` of the page before.",
    },
  },
  "POST /v1/placements": {
    right: "member",
    isSigned: true,
    summary: "Takes a region's signed placement rows.",
    takes: "application/json",
  },
  "POST /v1/revoked-hosts": {
    right: "member",
    summary: "Takes the hosts that a region has revoked, and names those of the global tier.",
    takes: "application/json",
  },
  "POST /v1/regions/:region": {
    right: "member",
    isSigned: true,
    summary: "Takes a region's signed heartbeat.",
    takes: "application/json",
  },
};

/** The routes that the regions' agents may call: they resolve apps and publish, and run no SQL. */
export const globalGuests = [
  "GET /v1/link",
  "GET /v1/apps/:app/placement",
  "GET /v1/apps/:app/endpoints",
  "GET /v1/regions",
  "GET /v1/members",
  "GET /v1/index",
  "GET /v1/placements",
  "POST /v1/placements",
  "POST /v1/regions/:region",
  "POST /v1/revoked-hosts",
];
