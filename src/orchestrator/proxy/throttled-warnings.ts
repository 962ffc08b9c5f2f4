const intervalMs = 60_000;

/** Writes warnings to the server's log, at most one a minute per subject. */
export class ThrottledWarnings {
  readonly #mutedSubjects = new Set<string>();

  warn(subject: string, reason: string): void {
    if (this.#mutedSubjects.has(subject)) return;
    this.#mutedSubjects.add(subject);
    setTimeout(() => this.#mutedSubjects.delete(subject), intervalMs).unref();
    process.stderr.write(`${subject}: ${reason}\n`);
  }
}
