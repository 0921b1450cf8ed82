package report

import (
	_ "embed"
	"html/template"
	"io"
	"slices"
)

//go:embed page.html
var pageText string

// Row is a line of the page's table: the topics that have the same results.
type Row struct {
	Topics []string
	Cells  []*Topic // one for each of Report.Kinds
}

// Rows returns the table of the page. The rows with a missed expectation come first.
func (r *Report) Rows() []*Row {
	var missed, others []*Row
	rows := map[string]*Row{}
	for i, topic := range r.Kinds[0].Topics {
		key, row := "", &Row{}
		for _, k := range r.Kinds {
			t := k.Topics[i]
			key += string(t.Verdict) + t.Loss() + t.Pause()
			row.Cells = append(row.Cells, t)
		}
		switch {
		case rows[key] != nil:
			row = rows[key]
		case slices.ContainsFunc(row.Cells, func(t *Topic) bool { return t.Verdict == Missed }):
			missed = append(missed, row)
		default:
			others = append(others, row)
		}
		rows[key] = row
		row.Topics = append(row.Topics, topic.Name)
	}
	return append(missed, others...)
}

// WriteHTML writes the report as one page, which loads nothing else.
func (r *Report) WriteHTML(w io.Writer) error {
	page, err := template.New("page").Funcs(template.FuncMap{"list": list}).Parse(pageText)
	if err != nil {
		return err
	}
	return page.Execute(w, r)
}
