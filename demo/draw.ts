/**
 * Draws an index of `weights`, with a probability proportional to its weight. `random` gives numbers in [0, 1).
 */
export function weightedDraw(weights: ArrayLike<number>, random: () => number): () => number {
  let total = 0;
  const sums = Float64Array.from(weights, (weight) => {
    total += weight;
    return total;
  });
  return () => {
    const drawn = random() * total;
    let [low, high] = [0, sums.length - 1];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((sums[middle] as number) > drawn) high = middle;
      else low = middle + 1;
    }
    return low;
  };
}
