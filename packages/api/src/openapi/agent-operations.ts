/** Describes the routes of every agent. */
import { z } from "zod";
import { rewriteBatch } from "../bodies/rewrite-batch.js";
import { statement, transaction } from "../bodies/statement.js";
import { newRevocation, newToken } from "../bodies/new-token.js";
import type { Operations } from "./document.js";

const NDJSON = "application/x-ndjson";
const TYPES = "sqlite: stores values as SQLite would, without the rule for each type of column.";
const ON_ERROR =
  "For NDJSON. stop: the first invalid line ends the load. continue: invalid lines are left out, and the answer lists them.";
const bucket = z.object({ table: z.string(), bucket: z.number().int() });

const RESUMING = {
  from: "The last change id that was seen.",
  skip_rows: "true: changes only.",
  marks: "true: a mark line follows wherever the rows are the query's result at one commit.",
  reset: "true: if the changes after from are gone, send a reset line and all rows instead of status 404.",
};

export const agentOperations: Operations = {
  "GET /v1/openapi.json": { right: "public", summary: "This document." },
  "POST /v1/transactions": { right: "write", summary: "Runs write statements in one transaction.", body: transaction },
  "POST /v1/queries": {
    right: "read",
    summary: "Runs one SELECT and streams its columns and rows, one event per line.",
    body: statement,
    query: { timeout: "The time limit in seconds." },
    gives: NDJSON,
  },
  "POST /v1/subscriptions": {
    right: "read",
    summary: "Subscribes to a SELECT: streams its rows, then every change of the result.",
    body: statement,
    query: { ...RESUMING, ordered: "true: under ORDER BY, each row and change ends with a number to sort by." },
    gives: NDJSON,
  },
  "GET /v1/subscriptions/:id": {
    right: "read",
    summary: "Resumes a subscription.",
    query: RESUMING,
    gives: NDJSON,
  },
  "GET /v1/tables/:table/rows": {
    right: "read",
    checksApps: true,
    summary: "Reads one object by its primary key, with one parameter per key column.",
  },
  "PUT /v1/tables/:table/rows": {
    right: "write",
    checksApps: true,
    summary: "Writes objects: one, a list, or any number as NDJSON.",
    takes: NDJSON,
    query: { on_error: ON_ERROR, types: TYPES },
  },
  "DELETE /v1/tables/:table/rows": {
    right: "write",
    checksApps: true,
    summary: "Deletes objects by their keys, in the same forms.",
    takes: NDJSON,
    query: { on_error: ON_ERROR, types: TYPES },
  },
  "GET /v1/tables/:table/buckets/:bucket": { right: "member", summary: "Lists the rows in one bucket of the digest." },
  "GET /v1/digest": {
    right: "read",
    summary: "Summarizes this agent's data as digests.",
    query: { buckets: "Also the rows of this table." },
  },
  "GET /v1/members": { right: "read", summary: "Lists the cluster's members, as this agent sees them." },
  "GET /v1/fleet": { right: "read", summary: "Names the global agents and the checkpoint store that this agent uses." },
  "POST /v1/members/:node/evict": { right: "operate", summary: "Evicts a member that will not return." },
  "GET /v1/schema": { right: "read", checksApps: true, summary: "Shows the current schema." },
  "POST /v1/schema": {
    right: "operate",
    summary: "Applies a new schema to the whole cluster.",
    takes: "application/json",
    query: { plan: "true: reports what would change, without changing anything." },
  },
  "POST /v1/schema/drops": {
    right: "operate",
    summary: "Deletes the data of hidden tables and columns.",
    takes: "application/json",
  },
  "GET /v1/quarantine": {
    right: "read",
    summary: "Lists the changes that could not be applied, and why.",
    query: { limit: "Up to 1000; 100 when left out.", after: "`next` of the page before." },
  },
  "POST /v1/quarantine/retry": { right: "operate", summary: "Retries the quarantined changes." },
  "POST /v1/quarantine/discards": {
    right: "operate",
    summary: "Discards a quarantined change, also for agents that fetch it from here.",
    takes: "application/json",
  },
  "POST /v1/scrubs": { right: "operate", summary: "Recomputes every digest from the tables." },
  "POST /v1/repairs": { right: "operate", summary: "Repairs a bucket from the other members.", body: bucket },
  "POST /v1/rewrites": {
    right: "write",
    summary: "Gives rows an earlier state, each unless it has a newer write.",
    body: rewriteBatch,
  },
  "GET /v1/salvage": { right: "read", summary: "Lists the salvage files that wait for an operator." },
  "GET /v1/salvage/:id": { right: "read", summary: "Reads a salvage file.", gives: "application/x-ndjson" },
  "DELETE /v1/salvage/:id": { right: "operate", summary: "Stops reporting a salvage file, which stays on the disk." },
  "GET /v1/handoffs": { right: "read", summary: "Lists rows that two workers claimed." },
  "POST /v1/handoffs": {
    right: "write",
    summary: "Hands a row over to another worker, or claims it.",
    takes: "application/json",
  },
  "GET /v1/checkpoints": { right: "read", summary: "Lists the checkpoints of this cluster." },
  "POST /v1/checkpoints": { right: "operate", summary: "Takes a checkpoint now.", answers: { 201: "Accepted." } },
  "GET /v1/checkpoints/:id": { right: "read", summary: "Shows one checkpoint." },
  "POST /v1/checkpoints/:id/verify": {
    right: "operate",
    summary: "Checks that a checkpoint can be restored.",
    query: { data: "false: checks only the manifest." },
  },
  "POST /v1/checkpoints/:id/drill": {
    right: "operate",
    summary: "Test-restores a checkpoint and compares it with the recorded digest.",
    answers: { 201: "It does, and how long it took." },
  },
  "GET /v1/checkpoint-notes": {
    right: "read",
    summary: "Lists the checkpoints that the members know, without reading the object store.",
  },
  "GET /v1/checkpoints/:id/beyond": { right: "read", summary: "Counts the rows newer than a checkpoint." },
  "POST /v1/checkpoint-probes": {
    right: "operate",
    summary: "Writes a small object, by which the caller recognizes this agent's store.",
  },
  "POST /v1/generation/check": { right: "operate", summary: "Checks now whether a newer generation exists." },
  "GET /v1/tokens": { right: "operate", summary: "Lists the tokens that this cluster accepts, without their secrets." },
  "POST /v1/tokens": { right: "operate", summary: "Makes a token. Only this answer has its text.", body: newToken },
  "DELETE /v1/tokens/:id": {
    right: "operate",
    summary: "Revokes a token at every agent, with the tokens that it made.",
    query: { issued: "keep: the tokens that it made stay valid." },
  },
  "GET /v1/revocations": { right: "operate", summary: "Lists the revoked credentials." },
  "POST /v1/revocations": {
    right: "operate",
    summary: "Revokes a token, a client's certificate or a host for good, with the tokens that it made.",
    body: newRevocation,
  },
  "GET /v1/callers": {
    right: "operate",
    summary: "Lists the callers that would be refused if api.access were enforce.",
  },
  "GET /livez": { right: "public", summary: "Answers while the process runs." },
  "GET /readyz": {
    right: "public",
    summary: "Tells whether this agent is in step with the others, and why not.",
    answers: { 503: "Not ready, with the reasons." },
  },
  "GET /metrics": { right: "discover", summary: "Prometheus metrics.", gives: "text/plain" },
};
