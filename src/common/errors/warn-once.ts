const reported = new Set<string>();

/** Emits one process warning per `topic`. Topics are kept, so they must not contain user data. */
export function warnOnce(topic: string, message: string): void {
  if (reported.has(topic)) return;
  reported.add(topic);
  process.emitWarning(message);
}
