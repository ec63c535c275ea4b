/* The head of a table of changes. Only a screen reader needs it. */
export function ChangesHead() {
    return (
        <thead class="hidden">
            <tr>
                <th scope="col">When</th>
                <th scope="col">What</th>
                <th scope="col">Who</th>
            </tr>
        </thead>
    )
}
