const [roundCount, entriesPerRound] = [12, 100];

export const expectedRounds = {
  snapshots: Array.from({ length: roundCount }, () => 200),
  rightCount: roundCount * entriesPerRound,
};

/** Takes a snapshot after each of several batches of equal size, and reads all entries back. */
export async function runRounds(url: string) {
  const post = async (path: string, body: unknown): Promise<number> => {
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(url + path, {
      method: 'POST',
      headers,
      body: JSON.stringify(body),
    });
    await response.arrayBuffer();
    return response.status;
  };
  const snapshots: number[] = [];
  for (let round = 0; round < roundCount; round += 1) {
    const entries = Array.from({ length: entriesPerRound }, (_, at) => ({
      number: round * entriesPerRound + at,
      text: 'x'.repeat(80),
    }));
    await post('/put_all', entries);
    snapshots.push(await post('/v1/snapshots', {}));
  }
  const page = await (await fetch(`${url}/v1/entries?from=1&limit=5000`)).json();
  const { entries = [] } = page as { entries?: { data: { number: number } }[] };
  return { snapshots, rightCount: entries.filter(({ data }, at) => data.number === at).length };
}
