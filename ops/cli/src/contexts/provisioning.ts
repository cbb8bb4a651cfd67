/**
 * The part of @patina/provisioning that commands load on demand to read a fleet directory. A dynamic import of the
 * package itself would load all of it, including an agent's server and database, and double a command's start.
 */
export { apiOf, FleetDir } from "@patina/provisioning";
