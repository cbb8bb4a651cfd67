/**
 * Holds the examples that appear at the end of each command's help. They are kept in one list so that they use
 * consistent names and syntax, and each command shows the lines that contain its full name. The top-level help shows
 * `FIRST_STEPS` instead.
 */
import type { Command } from "commander";
import { pathOf } from "./command-tree.ts";

const FIRST_STEPS = `patina dev
patina status
patina apps resolve web --near iad
patina apps explain web
patina query --region iad "SELECT * FROM machines LIMIT 5"
patina checkpoint create --region iad
patina region undo --region iad --to "10 minutes ago" --dry-run
patina region restore --help`;

const EXAMPLES = `patina tour
patina dev
patina dev --machines 0 --dir /tmp/patina
patina status
patina status --addr https://global-1.internal:8080
patina timeline
patina timeline --since 24h --region iad
patina events --since 24h
patina events --region iad --action delete
patina ui --port 8000
patina context production https://global-1.internal:8080
patina context production
patina context staging --remove
patina context
source <(patina completion bash)    # in ~/.bashrc
source <(patina completion zsh)     # in ~/.zshrc, after compinit
patina completion fish > ~/.config/fish/completions/patina.fish
patina apps list --limit 20
patina apps resolve web --near iad
patina apps resolve web --at 2h
patina apps resolve web --watch
patina apps explain web
patina apps history web --since 24h
patina apps local list
patina apps local add db '*-cache'
patina apps local remove db
patina apps withdraw --region iad
patina register --docker --compose-names project
patina register --services /etc/patina/services
patina register --from-consul
patina register --kubernetes east --namespace shop --agent https://iad-1.internal:8080
patina register --kubernetes east --leave --agent https://iad-1.internal:8080
patina consul compare
patina consul compare web db --region iad --datacenter dc1
patina consul compare --accept query:db --accept NodeMeta:rack
patina move m-1 --to fra-2
patina move --settle
patina query --region iad "SELECT * FROM machines LIMIT 5"
patina query "SELECT id, state FROM machines WHERE app = ?" -p web
patina exec --region iad "INSERT INTO machines (id, app, state) VALUES ('m-1', 'web', 'started')"
patina import machines machines.csv --region iad
kubectl get pods -o json | patina import machines --region iad --map role=metadata.labels.tier
patina schema show --region iad
patina schema show --sql --region iad > schema.sql
patina schema show --types --region iad > schema.ts
patina schema apply schema.sql --region iad --dry-run
patina schema apply schema.sql --region iad
patina schema drop old_table --region iad
patina handoff machines m-1 --to iad-2 --region iad
patina handoff --list --region iad
patina handoff machines m-1 --claim --region iad --agent iad-2
patina fleet init --region iad --region fra --checkpoints s3://bucket/patina
patina fleet init --region iad --standalone --dns 8600 --checkpoints s3://bucket/patina
patina fleet add iad-1 --region iad --address iad-1.internal --ssh
patina fleet add global-1 --global --address global-1.internal
patina fleet token --region iad --expires 30d
patina fleet list
patina fleet settings
patina fleet renew --ssh
patina fleet renew --global
patina fleet rotate --region iad
patina fleet upgrade patina_0.8.0-1_amd64.deb --dry-run
patina fleet upgrade patina_0.8.0-1_amd64.deb --ssh-user admin
patina fleet set-store s3://my-bucket/fra --region fra --credentials fra.env
patina fleet move-store s3://other-bucket/patina --encrypt
patina fleet move-store s3://my-bucket/iad --region iad --credentials iad.env
patina join iad-1.machine
patina join https://iad-1.internal:8080 --token-file token
patina config check /etc/patina/iad.toml
patina agent --config /etc/patina/iad.toml
patina workers list --region iad
patina workers drain iad-2 --wait
patina workers drain iad-2 --dry-run
patina workers resume iad-2
patina workers release iad-2 my-scheduler
patina workers remove iad-3 --region iad --revoke
patina workers remove global-2 --global --revoke
patina workers auto-remove 10m --region iad
patina members --region iad
patina members --global
patina region add --region syd --location syd=-33.9,151.2
patina region drain --region iad --wait
patina region resume --region iad
patina region split ewr --region iad --worker iad-3
patina region split ewr --region iad --dry-run
patina region restore --region iad --from latest --dry-run
patina region restore --global --from regions
patina region rollback --region iad --to 2026-03-01T12:00:00Z --dry-run
patina region readmit --region iad
patina region undo --region iad --to 2026-03-01T12:00:00Z --where "app = 'web'" --only deleted
patina region retire --region syd
patina checkpoint create --region iad
patina checkpoint list --region iad
patina checkpoint list s3://bucket/patina
patina checkpoint verify --region iad
patina checkpoint verify --drill --region iad
patina checkpoint info
patina checkpoint info latest --region iad
patina checkpoint export s3://bucket/patina iad.db --region iad --at latest
patina checkpoint prune --region iad --yes
patina checkpoint doctor
patina checkpoint doctor s3://bucket/patina
patina checkpoint policy s3://bucket/iad
patina checkpoint policy --region iad --role writer
patina checkpoint share file:///mnt/store --group patina-store
patina checkpoint keygen store.key --encrypt
patina checkpoint rotate-key --fleet patina-fleet
patina checkpoint rotate-key s3://bucket/patina --key-file store.key
patina checkpoint adopt s3://bucket/patina --region iad --ca patina-fleet/authorities/iad/ca.crt
patina salvage list --region iad
patina salvage replay --region iad --rollback 2 --except-origin iad-3
patina salvage dismiss --region iad --rollback 2
patina verify --all
patina verify --region iad --scrub
patina quarantine list
patina quarantine retry --region iad
patina quarantine discard 5f3a9c1e 42 --region iad --yes
patina switch
patina switch off feature dns
patina switch on feature dns
patina support --region iad --out support.json.gz
patina token create --region iad --right read --name dashboard
patina token list --region iad
patina token extend TOKEN_ID --region iad --expires 365d
patina callers --region iad
patina revoke token TOKEN_ID --region iad
patina revoke certificate alice/iad.crt --region iad
patina revoke list --region iad
patina tls ca authority --region iad
patina tls issue --ca authority --out iad-1 --host iad-1.internal
patina tls client --ca authority --out alice --name alice --right operate
patina tls show iad-1/member.crt
patina tls rotate install authority/keyring.json`;

/** A command with subcommands shows its own examples, and the first of each subcommand. */
function examplesOf(command: Command): string[] {
  if (command.parent === null) return FIRST_STEPS.split("\n");
  const belongsToSubcommand = (line: string): boolean => command.commands.some((child) => invokes(line, child));
  const ownExamples = EXAMPLES.split("\n").filter((line) => invokes(line, command) && !belongsToSubcommand(line));
  const firstOfEachSubcommand = command.commands.flatMap((child) => examplesOf(child).slice(0, 1));
  return [...ownExamples, ...firstOfEachSubcommand];
}

/** Whether the line has the command's full name, such as `patina apps list`. It may be anywhere, as after a pipe. */
function invokes(line: string, command: Command): boolean {
  return new RegExp(`${pathOf(command)}( |$)`).test(line);
}

/** Returns the examples section of a command's help. */
export function examplesText(command: Command): string {
  const lines = examplesOf(command).map((line) => `\n  ${line}`);
  return lines.length === 0 ? "" : `\nExamples:${lines.join("")}`;
}
