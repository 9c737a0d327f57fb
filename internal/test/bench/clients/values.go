package main

import (
	"database/sql"
	"fmt"
	"strings"
	"time"

	"github.com/shopspring/decimal"
)

// item is a small row.
type item struct {
	ID      int64  `json:"id"`
	Title   string `json:"title"`
	Cents   int64  `json:"cents"`
	InStock bool   `json:"in_stock"`
}

func newItem(id int64) item { return item{id, fmt.Sprint("Pencil, grade ", id), 120 + id, id%3 > 0} }

// booking has 30 columns.
type booking struct {
	ID, GuestID, HotelID, RoomID, Cents, DepositCents int64
	Adults, Children                                  int32
	Code, State, Currency, Guest, Email, Board, Wish  string
	Discount, Rating                                  float64
	IsPaid, IsRefundable                              bool
	Arrival, Departure, Booked                        time.Time
	Confirmed, Cancelled                              *time.Time
	CheckedIn                                         sql.NullTime
	Phone, Voucher                                    sql.NullString
	AgencyID                                          sql.NullInt64
	Plate                                             *string
	GroupID                                           *int64
}

func newBooking(id int64) booking {
	booked := time.Unix(1_790_000_000+613*id, 250_000_000).UTC()
	arrival := booked.AddDate(0, 1, 0)
	return booking{
		ID: id, GuestID: 500_000 + 7*id, HotelID: id % 90, RoomID: id % 4000, Cents: 48_900 + id, DepositCents: 10_000, Adults: 2,
		Code: fmt.Sprintf("B-%09d", id), State: "confirmed", Currency: "CHF", Guest: "Zoë Müller", Board: "breakfast",
		Email: fmt.Sprintf("guest%d@example.org", id), Wish: "A quiet room on an upper floor, with a cot.",
		Discount: 0.05, Rating: 4.5, IsPaid: true, Arrival: arrival, Departure: arrival.AddDate(0, 0, 3), Booked: booked,
		Confirmed: new(booked.Add(time.Minute)), CheckedIn: sql.NullTime{Time: arrival, Valid: true},
		Phone: sql.NullString{String: "+41 00 000 00 00", Valid: true}, Plate: new("ZH 000000"),
	}
}

func newBookings(id int64) []booking {
	list := make([]booking, 200)
	for i := range list {
		list[i] = newBooking(id*int64(len(list)) + int64(i))
	}
	return list
}

// line is a line of an invoice.
type line struct {
	Position    int
	Text        string
	Price, Rate decimal.Decimal
}

func newInvoice(id int64) []line {
	lines := make([]line, 200)
	for i := range lines {
		lines[i] = line{i, fmt.Sprint("Pencil, grade ", i), decimal.New(12_051+id+10*int64(i), -2), decimal.New(81, -3)}
	}
	return lines
}

// page is 200 kB of text with some markup.
type page struct {
	ID         int64
	Name, HTML string
}

var html = strings.Repeat("<li class=\"room\">"+strings.Repeat("Each room has a view of the lake. ", 14)+"</li>\n", 400)

func newPage(id int64) page { return page{id, "Our rooms", html} }
