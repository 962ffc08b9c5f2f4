import { SimulatedCluster } from '../simulation/scale/simulated-cluster.ts';

const shapes = [
  ...[3, 5, 13, 25].map(voters => ({ voters, nonVoters: 0 })),
  ...[45, 195].map(nonVoters => ({ voters: 5, nonVoters })),
];
const settleMs = 10_000;
/** One full rotation period, so that the exchange with a new contact is included. */
const sampleSeconds = 20;

/** Prints the idle traffic of simulated clusters with the default timing, as a Markdown table. */
export async function benchSimulatedScale(): Promise<void> {
  console.log(
    '| Voters + non-voters | Messages per follower and second | Facts per message | Fan-out | Depth |',
  );
  console.log('|---|--:|--:|--:|--:|');
  for (const shape of shapes) {
    const cluster = await SimulatedCluster.start(shape);
    await cluster.run(settleMs);
    const { messages, facts } = await cluster.measureTraffic(sampleSeconds);
    const cells = [
      messages.toFixed(0),
      (facts / messages).toFixed(1),
      cluster.fanOut,
      cluster.depth,
    ];
    console.log(`| ${shape.voters} + ${shape.nonVoters} | ${cells.join(' | ')} |`);
  }
}
