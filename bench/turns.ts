import { median } from './peers/figures.ts'

/**
 * Measures each subject once to warm it up, and then once in each round. The subjects take turns, so that changes in the machine's
 * speed affect all alike.
 * @param measure gets the number of the round, which is 0 for the warm-up
 * @returns for each subject, the median of each figure without the warm-up
 */
export async function mediansInTurns<Subject, Figure extends string>(
  subjects: readonly Subject[],
  rounds: number,
  measure: (subject: Subject, round: number) => Promise<Record<Figure, number>>
): Promise<Record<Figure, number>[]> {
  const measured = subjects.map((): Record<Figure, number>[] => [])
  for (let round = 0; round <= rounds; round++)
    for (const [at, subject] of subjects.entries()) measured[at]!.push(await measure(subject, round))
  return measured.map(([warmUp, ...counted]) => {
    const medians = { ...warmUp! }
    for (const figure of Object.keys(medians) as Figure[]) medians[figure] = median(counted.map(each => each[figure]))
    return medians
  })
}
