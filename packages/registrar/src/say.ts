/**
 * The logging function that `patina register` passes to all parts of the registrar. Each call writes one line. The
 * priority `warning` marks something that an operator should investigate.
 */
export type Say = (text: string, priority?: "warning") => void;
