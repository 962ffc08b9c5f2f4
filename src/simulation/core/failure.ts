/** An invariant violation found by the simulator or the state-space explorer. */
export class SimulationFailure extends Error {
  override readonly name = 'SimulationFailure';
}

export function assertInvariant(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new SimulationFailure(invariant);
}
