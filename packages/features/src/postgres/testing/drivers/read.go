// Reads with pgx, which describes each statement first and then sends and reads binary values.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v4"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, "postgres://u@127.0.0.1:"+os.Args[1]+"/d?sslmode=disable")
	check(err)
	ids := func(filter string, value interface{}) {
		var found string
		check(conn.QueryRow(ctx, "SELECT string_agg(id, ',' ORDER BY id) FROM machines WHERE "+filter, value).Scan(&found))
		fmt.Println(found)
	}
	ids("healthy = $1", true)
	ids("created > $1", time.Date(2024, 3, 1, 1, 45, 0, 0, time.FixedZone("", -5*3600)))
	ids("day = $1", time.Date(2024, 3, 1, 0, 0, 0, 0, time.UTC))
	ids("cpus = ANY($1)", []int64{1, 8})
	ids("app = ANY($1)", []string{"cache", "Émile"})
	ids("load = $1", 0.256)
	ids("cpus * 1.5 = $1", 4.5)
	var cpus int64
	var load float64
	var created, day time.Time
	var exists bool
	query := "SELECT sum(cpus), coalesce(sum(load), 0), max(created), max(day), count(*) > 0 FROM machines WHERE app = $1"
	check(conn.QueryRow(ctx, query, "db_1").Scan(&cpus, &load, &created, &day, &exists))
	fmt.Println(cpus, load, created.UnixMilli(), day.Format("2006-01-02"), exists)
}
