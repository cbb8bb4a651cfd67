/** Prints Patina's Grafana dashboard. Usage: `node infra/observability/dashboard.mjs > patina.json` */

/** Adds the `cluster` label, which only patina_info has, so that the dashboard needs no relabelling rules. */
const named = (expression) =>
  `(${expression}) * on (job, instance) group_left (cluster) max by (job, instance, cluster) (patina_info{cluster=~"$cluster"})`;
const over = (how, expression, by = "cluster") => ({ expr: `${how} by (${by}) (${named(expression)})`, by });
const rate = (counter, by) => over("sum", `rate(${counter}[$__rate_interval])`, by);
const p99 = (buckets, by) => ({ expr: `histogram_quantile(0.99, ${rate(buckets, `le, ${by}`).expr})`, by });

/** The panels in each row of the dashboard, one per line. */
/** @type {Record<string, [title: string, unit: string, query: { expr: string, by: string }][]>} */
const ROWS = {
  Health: [
    ["Synced agents", "none", over("sum", "patina_synced")],
    ["Dead members", "none", over("max", 'patina_members{state="dead"}')],
    ["Regions by heartbeat status", "none", over("max", "patina_regions", "grade")],
    ["Machines by health", "none", over("max", "patina_machines", "cluster, health")],
    ["Apps with all machines failing health checks", "none", over("max", "patina_failing_apps")],
    ["Apps with half or more of their machines failing", "none", over("max", "patina_mostly_failing_apps")],
    ["Setup issues", "none", over("sum", "patina_setup_faults")],
    ["Quarantined changes", "none", over("max", "patina_quarantined_changes")],
    ["Time until next certificate expiry", "s", over("min", "patina_certificate_expires_timestamp_seconds - time()")],
  ],
  Requests: [
    ["App lookups by result", "reqps", rate("patina_resolutions_total", "result")],
    ["Region query latency, p99", "s", p99("patina_region_ask_seconds_bucket", "instance")],
    ["HTTP request latency, p99", "s", p99("patina_http_request_seconds_bucket", "route")],
    ["Writes", "ops", rate("patina_writes_total", "result")],
    ["HTTP responses by status", "reqps", rate("patina_http_request_seconds_count", "status")],
    ["Outbound gossip traffic", "Bps", rate("patina_sent_bytes_total")],
  ],
  Checkpoints: [
    ["Backup lag", "s", over("max", "patina_checkpoint_behind_seconds")],
    ["Latest checkpoint age", "s", over("min", "patina_checkpoint_age_seconds")],
    ["Latest test-restored checkpoint age", "s", over("min", "patina_checkpoint_verified_age_seconds")],
  ],
  "Host resources (worst value per cluster)": [
    ["Memory usage", "bytes", over("max", "patina_resident_memory_bytes")],
    ["Free disk space", "bytes", over("min", "patina_disk_free_bytes")],
    ["Event loop delay, p99", "s", over("max", "patina_event_loop_delay_p99_seconds")],
  ],
};

const [COLUMNS, WIDTH, HEIGHT] = [3, 8, 7];
const datasource = { type: "prometheus", uid: "$datasource" };
const panels = [];
let y = 0;
for (const [row, list] of Object.entries(ROWS)) {
  panels.push({ type: "row", title: row, gridPos: { x: 0, y: y++, w: COLUMNS * WIDTH, h: 1 } });
  for (const [at, [title, unit, { expr, by }]] of list.entries()) {
    const gridPos = { x: (at % COLUMNS) * WIDTH, y: y + Math.floor(at / COLUMNS) * HEIGHT, w: WIDTH, h: HEIGHT };
    const targets = [{ refId: "A", expr, legendFormat: by.replaceAll(/\w+/g, "{{$&}}") }];
    panels.push({
      type: "timeseries",
      title,
      datasource,
      gridPos,
      targets,
      fieldConfig: { defaults: { unit, min: 0 }, overrides: [] },
    });
  }
  y += Math.ceil(list.length / COLUMNS) * HEIGHT;
}

const clusters = {
  query: "label_values(patina_info, cluster)",
  multi: true,
  includeAll: true,
  allValue: ".+",
  refresh: 2,
};
const dashboard = {
  uid: "patina",
  title: "Patina",
  schemaVersion: 39,
  refresh: "30s",
  time: { from: "now-3h", to: "now" },
  templating: {
    list: [
      { name: "datasource", type: "datasource", query: "prometheus" },
      { name: "cluster", type: "query", datasource, ...clusters, current: { text: "All", value: "$__all" } },
    ],
  },
  panels: panels.map((panel, at) => ({ id: at + 1, ...panel })),
};
process.stdout.write(`${JSON.stringify(dashboard, undefined, 2)}\n`);
