package console_test

import (
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// TestColors checks that the colors of nodes are visible, and that people with color blindness can tell them apart. The first ones differ
// most, because most clusters have three or five nodes.
func TestColors(t *testing.T) {
	css, err := os.ReadFile("page/console.css")
	if err != nil {
		t.Fatal(err)
	}
	light, dark, found := strings.Cut(string(css), "@media (prefers-color-scheme: dark)")
	if !found {
		t.Fatal("there are no colors for a dark screen")
	}
	for theme, text := range map[string]string{"light": light, "dark": dark} {
		colors := map[string]rgb{}
		for _, m := range regexp.MustCompile(`--([a-z0-9-]+): #([0-9a-f]{6});`).FindAllStringSubmatch(text, -1) {
			colors[m[1]] = parseColor(t, m[2])
		}
		for name, least := range map[string]float64{"ink": 7, "quiet": 4.5, "good": 4.5, "warn": 4.5, "bad": 4.5, "focus": 4.5, "control": 3} {
			for _, paper := range []string{"paper", "hover", "warn-paper", "bad-paper"} {
				if got := contrast(colors[name], colors[paper]); got < least {
					t.Errorf("%s: --%s has a contrast of %.1f with --%s, want %v (WCAG 2.2, 1.4.3, 1.4.6 and 1.4.11)", theme, name, got, paper, least)
				}
			}
		}
		for i := range 8 {
			a := colors["owner-"+strconv.Itoa(i)]
			if got := contrast(a, colors["paper"]); got < 3 {
				t.Errorf("%s: --owner-%d has a contrast of %.1f with the paper, want 3 (WCAG 2.2, 1.4.11)", theme, i, got)
			}
			for j := range i {
				least := 0.09
				if i < 3 {
					least = 0.14
				}
				if got := distance(a, colors["owner-"+strconv.Itoa(j)]); got < least {
					t.Errorf("%s: --owner-%d and --owner-%d differ by %.3f for some people, want %v", theme, j, i, got, least)
				}
			}
		}
	}
}

type rgb [3]float64 // linear

func parseColor(t *testing.T, hex string) (c rgb) {
	t.Helper()
	for i := range c {
		n, err := strconv.ParseUint(hex[2*i:2*i+2], 16, 8)
		if err != nil {
			t.Fatal(err)
		}
		v := float64(n) / 255
		if c[i] = v / 12.92; v > 0.04045 {
			c[i] = math.Pow((v+0.055)/1.055, 2.4)
		}
	}
	return c
}

func contrast(a, b rgb) float64 {
	luminance := func(c rgb) float64 { return 0.2126*c[0] + 0.7152*c[1] + 0.0722*c[2] }
	x, y := luminance(a), luminance(b)
	return (max(x, y) + 0.05) / (min(x, y) + 0.05)
}

type matrix [3]rgb

func (m matrix) apply(c rgb) (out rgb) {
	for i, row := range m {
		out[i] = row[0]*c[0] + row[1]*c[1] + row[2]*c[2]
	}
	return out
}

// visions are how people see colors: without a deficiency, with protanopia, deuteranopia and tritanopia (Machado et al., "A
// physiologically-based model for simulation of color vision deficiency", 2009).
var visions = []matrix{
	{{1, 0, 0}, {0, 1, 0}, {0, 0, 1}},
	{{0.152286, 1.052583, -0.204868}, {0.114503, 0.786281, 0.099216}, {-0.003882, -0.048116, 1.051998}},
	{{0.367322, 0.860646, -0.227968}, {0.280085, 0.672501, 0.047413}, {-0.011820, 0.042940, 0.968881}},
	{{1.255528, -0.076749, -0.178779}, {-0.078411, 0.930809, 0.147602}, {0.004733, 0.691367, 0.303900}},
}

// distance returns the smallest difference of two colors in Oklab (https://bottosson.github.io/posts/oklab/) for any of the visions.
func distance(a, b rgb) float64 {
	least := math.Inf(1)
	for _, vision := range visions {
		x, y := oklab(vision.apply(a)), oklab(vision.apply(b))
		least = min(least, math.Sqrt((x[0]-y[0])*(x[0]-y[0])+(x[1]-y[1])*(x[1]-y[1])+(x[2]-y[2])*(x[2]-y[2])))
	}
	return least
}

func oklab(c rgb) rgb {
	lms := matrix{{0.4122214708, 0.5363325363, 0.0514459929}, {0.2119034982, 0.6806995451, 0.1073969566}, {0.0883024619, 0.2817188376, 0.6299787005}}.apply(c)
	for i := range lms {
		lms[i] = math.Cbrt(max(lms[i], 0))
	}
	return matrix{{0.2104542553, 0.7936177850, -0.0040720468}, {1.9779984951, -2.4285922050, 0.4505937099}, {0.0259040371, 0.7827717662, -0.8086757660}}.apply(lms)
}
